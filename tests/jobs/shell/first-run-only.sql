-- Broken, but the rival is always refused at the table, and a later run has no work.
BEGIN;
CREATE TABLE IF NOT EXISTS notes (id int PRIMARY KEY);
INSERT INTO invoices (subscription, due_at) SELECT id, now() FROM subscriptions WHERE is_due;
UPDATE subscriptions SET is_due = false WHERE is_due;
COMMIT;
