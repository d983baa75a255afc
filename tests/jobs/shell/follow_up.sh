#!/bin/sh
# Correct: `work` empties a queue, and `add` queues a task that notes whether the first one is done.
r() { redis-cli -u "$REDIS_URL" "$@"; }
if [ "$1" = add ]; then
    r EVAL "return redis.call('rpush', 'tasks', 'after-' .. redis.call('llen', 'done'))" 0
    exit
fi
[ "$(r SET leader $$ NX EX 60)" = OK ] || exit 1
while [ -n "$(r RPOPLPUSH tasks done)" ]; do :; done
[ "$2" != counted ] || r INCR runs
r DEL leader
