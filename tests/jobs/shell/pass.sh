#!/bin/sh
# Jobs that read the lifetime of a pass. Only `extend` loses an update.
r() { redis-cli -u "$REDIS_URL" "$@"; }
case $1 in
extend) r EXPIRE pass $(($(r TTL pass) + 86400)) ;;
extend-atomically) r EVAL "redis.call('expire', KEYS[1], redis.call('ttl', KEYS[1]) + 86400)" 1 pass ;;
renew) [ "$(r TTL pass)" -gt 0 ] && r EXPIRE pass 86400 ;;
esac
r INCR purchases >/dev/null
