BEGIN ISOLATION LEVEL READ COMMITTED, NOT DEFERRABLE;
SET LOCAL idle_in_transaction_session_timeout = '30s';
SELECT pg_advisory_xact_lock(hashtextextended(CAST(id AS text), 0))
FROM accounts WHERE id = :account;
-- A separate statement sees what the previous holder committed.
SELECT balance, EXISTS (
  SELECT FROM debits WHERE id = CAST(:debit AS text) FOR SHARE
) AS applied
FROM accounts WHERE id = :account;
