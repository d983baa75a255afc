-- Correct if either task may get the money. With -v lock= it is broken, and both do.
UPDATE tasks SET is_done = true WHERE id = (SELECT id FROM tasks WHERE NOT is_done ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id \gset
BEGIN;
SELECT balance >= 60 AS is_covered FROM wallets WHERE id = 1 :lock \gset
UPDATE wallets SET balance = balance - 60 - :id WHERE id = 1 AND :'is_covered';
COMMIT;
