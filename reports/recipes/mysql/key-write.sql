START TRANSACTION;
INSERT INTO debits (id, account) VALUES (:debit, :account);
-- If either statement fails, ROLLBACK instead of continuing.
UPDATE accounts SET balance = balance - :amount WHERE id = :account;
COMMIT;
