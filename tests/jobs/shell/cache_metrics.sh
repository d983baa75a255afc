#!/bin/sh
# Correct: it counts the hits and misses of a cache.
r() { redis-cli -u "$REDIS_URL" "$@"; }
if [ -n "$(r GET country)" ]; then
    r INCR hits
else
    r INCR misses
    r SET country FR
fi
r RPUSH labels FR
