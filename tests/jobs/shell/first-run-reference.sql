-- Broken, but a deposit that has created the wallet cannot be repeated to show it.
BEGIN;
INSERT INTO wallets VALUES (3, 0) ON CONFLICT DO NOTHING;
INSERT INTO entries (wallet, amount, reference) VALUES (3, 10, :'reference');
SELECT balance FROM wallets WHERE id = 3 \gset
UPDATE wallets SET balance = :balance + 10 WHERE id = 3;
COMMIT;
