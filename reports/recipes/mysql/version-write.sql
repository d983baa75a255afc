SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
START TRANSACTION;
UPDATE accounts SET balance = :balance, version = version + 1
WHERE id = CAST(:account AS BINARY) AND version = :version;
-- After a row count of 0 or any error, ROLLBACK instead of continuing.
INSERT INTO debits (id, account) VALUES (:debit, :account);
COMMIT;
