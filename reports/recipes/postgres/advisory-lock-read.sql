BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL idle_in_transaction_session_timeout = '30s';
SELECT pg_advisory_xact_lock(:account);
-- A separate statement sees what the previous holder committed.
SELECT balance,
       EXISTS (SELECT FROM debits WHERE id = :debit) AS applied
FROM accounts WHERE id = :account;
