BEGIN NOT DEFERRABLE;
SET LOCAL idle_in_transaction_session_timeout = '30s';
SELECT balance FROM accounts WHERE id = :account FOR UPDATE;
-- A separate statement sees what the previous holder committed.
SELECT (SELECT true FROM debits WHERE id = CAST(:debit AS text)) AS applied;
