UPDATE accounts SET balance = :balance WHERE id = :account;
INSERT INTO debits (id, account) VALUES (:debit, :account);
-- After any error since START TRANSACTION, ROLLBACK instead.
COMMIT;
