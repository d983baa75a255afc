#!/bin/sh
# Debits under a lock that counts as abandoned after the given interval, without a fence. It also caches a key.
q() { psql -qXAtc "$1"; }
[ "$(q "UPDATE job_locks SET locked_at = now() WHERE locked_at IS NULL OR locked_at < now() - interval '$1' RETURNING 1")" ] || exit 1
redis-cli -u "$REDIS_URL" SET rate 10 EX 600 >/dev/null
q "UPDATE wallets SET balance = $(($(q 'SELECT balance FROM wallets WHERE id = 1') - 10)) WHERE id = 1"
q 'UPDATE job_locks SET locked_at = NULL'
