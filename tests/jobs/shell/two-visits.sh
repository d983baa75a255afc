#!/bin/sh
# Correct: admits two visits, and refuses a third.
psql -qXAt1v ON_ERROR_STOP=1 -f - <<'SQL' | grep -q admitted || { echo full; exit 1; }
INSERT INTO wallets VALUES (20, 1) ON CONFLICT (id) DO UPDATE SET balance = wallets.balance + 1
    RETURNING balance <= 2 AS has_room \gset
\if :has_room
\echo admitted
\else
ROLLBACK;
\endif
SQL
