#!/bin/sh
# Correct: it sends one message with the tasks that it took.
r() { redis-cli -u "$REDIS_URL" "$@"; }
while task=$(r LPOP tasks) && [ -n "$task" ]; do
    taken="$taken $task"
done
[ -z "$taken" ] || r PUBLISH digests "did$taken"
