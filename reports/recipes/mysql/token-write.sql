START TRANSACTION;
UPDATE accounts SET balance = :balance
WHERE id = :account AND token = :token AND attempt = :attempt;
-- After a row count of 0 or any error, ROLLBACK instead of continuing.
INSERT INTO debits (id, account) VALUES (:debit, :account);
COMMIT;
