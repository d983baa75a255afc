#!/bin/sh
# A failed acquire also resets the lease, so a waiter keeps a dead holder's lock alive for ever.
r() { redis-cli -u "$REDIS_URL" "$@"; }
until [ "$(r EVAL "local ok = redis.call('setnx', 'lock', ARGV[1]) redis.call('expire', 'lock', 20) return ok" 0 $$)" = 1 ]; do
    sleep 0.1
done
r INCR total
r DEL lock
