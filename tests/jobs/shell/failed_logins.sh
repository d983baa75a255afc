#!/bin/sh
# Counts failed logins for a quarter of an hour, and a good login clears the count. With `count`, a clearing between
# the two requests leaves a counter that never expires. `count-atomically` is correct.
r() { redis-cli -u "$REDIS_URL" "$@"; }
case $1 in
clear) r DEL failures ;;
count) if [ "$(r EXISTS failures)" = 1 ]; then r INCR failures; else r SET failures 1 EX 900 NX; fi ;;
count-atomically) r EVAL "if redis.call('incr', 'failures') == 1 then redis.call('expire', 'failures', 900) end" 0 ;;
esac
