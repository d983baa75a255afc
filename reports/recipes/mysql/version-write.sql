SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
START TRANSACTION;
INSERT INTO debits (id, account) SELECT :debit, id FROM accounts
WHERE id = CAST(:account AS BINARY) AND version = :version FOR UPDATE;
-- After a row count of 0 or any error, ROLLBACK instead of continuing.
UPDATE accounts SET balance = :balance, version = version + 1
WHERE id = CAST(:account AS BINARY) AND version = :version;
COMMIT;
