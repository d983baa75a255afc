-- Broken: the session's isolation level takes the snapshot before the lock is granted.
SET default_transaction_isolation = 'repeatable read';
BEGIN;
SELECT pg_advisory_xact_lock(1);
INSERT INTO guests (email) SELECT 'a' WHERE NOT EXISTS (SELECT 1 FROM guests WHERE email = 'a');
COMMIT;
