START TRANSACTION;
UPDATE accounts SET balance = :balance
WHERE id = :account AND token = :token AND attempt = :attempt;
-- If the row count is 0, ROLLBACK instead of continuing.
INSERT INTO debits (id, account) VALUES (:debit, :account);
COMMIT;
