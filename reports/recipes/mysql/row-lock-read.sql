SET SESSION wait_timeout = 30;
START TRANSACTION;
SELECT balance FROM accounts WHERE id = :account FOR UPDATE;
-- The first plain read fixes the snapshot, so it must follow the lock.
SELECT EXISTS (SELECT 1 FROM debits WHERE id = :debit) AS applied;
