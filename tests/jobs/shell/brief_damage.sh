#!/bin/sh
# Broken: a kill leaves the quota too high. Its expiry is no repair.
r() { redis-cli -u "$REDIS_URL" "$@"; }
[ "$(r SET lock $$ NX EX 60)" = OK ] || exit 1
r EVAL "redis.call('incrby', 'quota', 5) redis.call('expire', 'quota', 150) return 1" 0
r INCRBY sent 5
r DEL lock
