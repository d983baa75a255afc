#!/bin/sh
# Correct: only the owner can finish the task. Each claim runs the given command, to count or to log itself.
r() { redis-cli -u "$REDIS_URL" "$@"; }
[ "$(r EVAL "if redis.call('exists', 'done') == 1 or not redis.call('set', 'owner', ARGV[1], 'nx', 'ex', 60) then return 0 end
    redis.call(unpack(ARGV, 2)) return 1" 0 $$ "$@")" = 1 ] || exit 0
[ "$(r EVAL "if redis.call('get', 'owner') ~= ARGV[1] then return 0 end
    redis.call('del', 'owner') return redis.call('incr', 'done')" 0 $$)" = 1 ]
