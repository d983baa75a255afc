-- Broken: the snapshot is taken before the lock is granted.
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT pg_advisory_xact_lock(1);
INSERT INTO guests (email) SELECT 'a' WHERE NOT EXISTS (SELECT 1 FROM guests WHERE email = 'a');
COMMIT;
