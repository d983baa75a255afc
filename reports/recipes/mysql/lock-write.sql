INSERT INTO debits (id, account) SELECT :debit, id FROM accounts
WHERE id = CAST(:account AS BINARY);
-- After a row count of 0 or any error, ROLLBACK instead of continuing.
UPDATE accounts SET balance = :balance WHERE id = CAST(:account AS BINARY);
COMMIT;
