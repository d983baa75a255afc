#!/bin/sh
# Jobs whose second run for the customer $2 differs from the first. The wallet 20 is shared.
q() { psql -qXAtv ON_ERROR_STOP=1 -c "$1"; }
own=$((20 + ${2:-0}))
visit() { q "UPDATE wallets SET balance = balance + 1 WHERE id = 10 + $own RETURNING balance"; }
increment() { q "UPDATE wallets SET balance = balance + 10 WHERE id = $1"; }
# Reads and writes the wallet $2 under the lock $1.
rewrite() {
    psql -qXAt1v ON_ERROR_STOP=1 -f - <<SQL
SELECT pg_advisory_xact_lock($1);
SELECT balance FROM wallets WHERE id = $2 \gset
UPDATE wallets SET balance = :balance + 1 WHERE id = $2;
SQL
}
case $1 in
set-up) q "INSERT INTO wallets SELECT id, 0 FROM generate_series(20, 32) id" ;;
# Broken for two returning customers, whose requests differ from a new one's only in an ID.
shared-wallet) if [ "$(visit)" = 1 ]; then rewrite $own $own; else rewrite $own 20; fi ;;
# Broken for a new customer and a returning one.
unlocked-renewal)
    if [ "$(visit)" = 1 ]; then rewrite 20 20; else increment 20; fi
    ;;
atomic) if [ "$(visit)" = 1 ]; then increment $own; else increment 20; fi ;;
esac
