#!/bin/sh
# Broken: checks for a task and then takes it. It polls for six seconds, and starts no task once that time is up.
r() { redis-cli -u "$REDIS_URL" "$@"; }
end=$(($(date +%s%3N) + 6000))
while :; do
    is_done=$(r GET done)
    r GET paused
    [ "$(date +%s%3N)" -lt $end ] || exit 0
    [ -n "$is_done" ] || r EVAL "redis.call('set', 'done', 1) redis.call('incr', 'mails')" 0
    sleep 1
done
