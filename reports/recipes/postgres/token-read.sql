UPDATE accounts SET token = :token, attempt = :attempt
WHERE id = :account AND (token, attempt) < (:token, :attempt)
RETURNING balance;
-- A separate statement sees a write that the UPDATE waited for.
SELECT (SELECT true FROM debits WHERE id = CAST(:debit AS text)) AS applied
FROM accounts WHERE id = :account;
