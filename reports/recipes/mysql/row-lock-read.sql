SET TRANSACTION ISOLATION LEVEL REPEATABLE READ;
START TRANSACTION;
SET SESSION wait_timeout = 30;
SELECT balance FROM accounts WHERE id = CAST(:account AS BINARY) FOR UPDATE;
-- The first plain read fixes the snapshot, so it must follow the lock.
SELECT (SELECT 1 FROM debits WHERE id = CAST(:debit AS BINARY)) AS applied;
