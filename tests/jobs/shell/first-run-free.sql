-- Broken for two different customers who return: only a customer's first call is free.
BEGIN;
INSERT INTO wallets VALUES (10 + :customer, 0) ON CONFLICT (id) DO UPDATE SET balance = 1 RETURNING balance > 0 AS pays \gset
\if :pays
SELECT balance FROM wallets WHERE id = 1 \gset
UPDATE wallets SET balance = :balance + 10 WHERE id = 1;
\endif
COMMIT;
