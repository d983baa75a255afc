BEGIN ISOLATION LEVEL READ COMMITTED, NOT DEFERRABLE;
SET LOCAL idle_in_transaction_session_timeout = '30s';
SELECT pg_advisory_xact_lock(hashtextextended(CAST(id AS text), 0))
FROM accounts WHERE id = :account;
-- A separate statement sees what the previous holder committed.
SELECT balance, (
  -- The lock makes this commit wait until the debit is replicated.
  SELECT true FROM debits JOIN accounts ON accounts.id = debits.account
  WHERE debits.id = CAST(:debit AS text) FOR KEY SHARE OF accounts
) AS applied
FROM accounts WHERE id = :account;
