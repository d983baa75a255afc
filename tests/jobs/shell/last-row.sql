-- Broken: a statement that has waited for the last row does not see a newer one.
BEGIN;
SELECT balance FROM wallets ORDER BY id DESC LIMIT 1 FOR UPDATE \gset
INSERT INTO wallets SELECT max(id) + 1, :balance - 10 FROM wallets;
COMMIT;
