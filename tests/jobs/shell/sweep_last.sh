#!/bin/sh
# Correct: an abandoned task is queued again at the end of a later run, and done by the one after that.
r() { redis-cli -u "$REDIS_URL" "$@"; }
task=$(r EVAL "local t = redis.call('rpoplpush', 'tasks', 'active') if t then redis.call('set', 'owner', ARGV[1], 'ex', 60) end return t" 0 $$)
[ -z "$task" ] || r EVAL "if redis.call('get', 'owner') ~= ARGV[1] then return 0 end
    redis.call('del', 'owner') return redis.call('rpoplpush', 'active', 'done')" 0 $$
r EVAL "if not redis.call('get', 'owner') then return redis.call('rpoplpush', 'active', 'tasks') end" 0
