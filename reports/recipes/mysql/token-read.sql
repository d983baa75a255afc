START TRANSACTION;
UPDATE accounts SET token = :token, attempt = :attempt
WHERE id = :account AND (token, attempt) < (:token, :attempt);
-- After a row count of 0 or any error, ROLLBACK instead of continuing.
SELECT balance,
       EXISTS (SELECT 1 FROM debits WHERE id = :debit) AS applied
FROM accounts WHERE id = :account;
COMMIT;
