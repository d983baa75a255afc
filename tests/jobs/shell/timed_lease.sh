#!/bin/sh
# Broken: its lease has no fence. It polls for eight seconds, and starts no task once that time is up.
r() { redis-cli -u "$REDIS_URL" "$@"; }
end=$(($(date +%s%3N) + 8000))
if [ "$(r SET lock 1 NX PX 3000)" = OK ]; then
    is_done=$(r GET done)
    r GET paused
    [ "$(date +%s%3N)" -lt $end ] || exit 0
    [ -n "$is_done" ] || r EVAL "redis.call('set', 'done', 1) redis.call('incr', 'mails')" 0
    r DEL lock
else
    exit 0
fi
while [ "$(date +%s%3N)" -lt $end ]; do
    sleep 1
    r GET more
done
