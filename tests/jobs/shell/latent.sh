#!/bin/sh
# Jobs whose data is correct in the audit, and which would fail or stall in production.
r() { redis-cli -u "$REDIS_URL" "$@"; }
case $1 in
# Unlocks on a second connection.
unlock-elsewhere)
    psql -qXAt -c "SELECT pg_advisory_lock(7)" -c "INSERT INTO tasks VALUES ('a')" \
        -c "\! psql -qXAtc 'SELECT pg_advisory_unlock(7)'"
    ;;
# Releases with another owner than the one that it has stored.
wrong-owner)
    [ "$(r SET lock "owner-$$" NX EX 3600)" = OK ] || exit 1
    r INCR total
    r EVAL "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0" 1 lock "$$"
    ;;
esac
