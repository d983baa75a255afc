START TRANSACTION;
UPDATE accounts SET balance = :balance, version = version + 1
WHERE id = :account AND version = :version;
-- If the row count is 0, ROLLBACK instead of continuing.
INSERT INTO debits (id, account) VALUES (:debit, :account);
COMMIT;
