-- Broken: the insert keeps the rival out only in the run that creates the row.
BEGIN;
INSERT INTO wallets VALUES (3, 0) ON CONFLICT DO NOTHING;
SELECT balance FROM wallets WHERE id = 3 \gset
UPDATE wallets SET balance = :balance + :amount WHERE id = 3;
COMMIT;
