-- Broken: its lock ends with the connection, before the write.
SELECT pg_advisory_lock(1);
SELECT balance FROM wallets WHERE id = 1 \gset
\! sleep 0.3
\connect
UPDATE wallets SET balance = :balance - 10 WHERE id = 1;
