-- Correct: every run locks the row, whether or not it has created it.
BEGIN;
INSERT INTO wallets VALUES (3, 0) ON CONFLICT DO NOTHING;
SELECT balance FROM wallets WHERE id = 3 FOR UPDATE \gset
UPDATE wallets SET balance = :balance + :amount WHERE id = 3;
COMMIT;
