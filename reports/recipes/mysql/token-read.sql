SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
START TRANSACTION;
UPDATE accounts SET token = :token, attempt = :attempt
WHERE id = CAST(:account AS BINARY)
  AND (token, attempt) < (CAST(:token AS SIGNED), :attempt);
-- After any error, ROLLBACK instead of continuing.
SELECT (SELECT 1 FROM debits WHERE id = CAST(:debit AS BINARY)) AS applied,
  balance
FROM accounts WHERE id = CAST(:account AS BINARY);
COMMIT;
