-- Broken by its read. The insert is meant to do nothing if the row exists.
INSERT INTO wallets VALUES (3, 0) ON CONFLICT DO NOTHING;
SELECT balance FROM wallets WHERE id = 3 \gset
UPDATE wallets SET balance = :balance + 10 WHERE id = 3;
