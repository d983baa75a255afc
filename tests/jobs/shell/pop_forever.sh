#!/bin/sh
# Correct: a worker that never exits, and takes each task atomically.
r() { redis-cli -u "$REDIS_URL" "$@"; }
while :; do
    task=$(r BLPOP tasks 1 | tail -n 1)
    [ -z "$task" ] || r INCR "done:$task"
done
