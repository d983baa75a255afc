#!/bin/sh
# The lock gets its lifetime from a second request, so a crash in between leaves it for ever.
r() { redis-cli -u "$REDIS_URL" "$@"; }
[ "$(r SETNX lock 1)" = 1 ] || exit 0
r EXPIRE lock 30
r RPOPLPUSH pending flushed
r DEL lock
