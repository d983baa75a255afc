#!/bin/sh
# A correct job, whose status has a field with the name of its table.
r() { redis-cli -u "$REDIS_URL" "$@"; }
[ "$(r SET lock "owner-$$" NX EX 60)" = OK ] || exit 0
r HSET status mails "$(psql -qXAtc "DELETE FROM mails RETURNING id" | wc -l)"
r EVAL "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end" 1 lock "owner-$$"
