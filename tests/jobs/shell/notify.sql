-- Broken: two instances both announce the charge.
SELECT pg_notify('charge', id::text) FROM subscriptions WHERE is_due;
UPDATE subscriptions SET is_due = false WHERE is_due;
