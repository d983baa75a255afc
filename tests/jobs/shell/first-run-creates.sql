-- Broken: the rival is refused only in the run that creates the table.
BEGIN;
CREATE TABLE IF NOT EXISTS notes (id int PRIMARY KEY);
SELECT balance FROM wallets WHERE id = 1 \gset
UPDATE wallets SET balance = :balance + 10 WHERE id = 1;
COMMIT;
