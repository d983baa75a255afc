-- Opposite transfers deadlock.
BEGIN;
UPDATE wallets SET balance = balance - 10 WHERE id = :payer;
UPDATE wallets SET balance = balance + 10 WHERE id <> :payer;
COMMIT;
