-- Broken: two instances both find the room free.
BEGIN;
SELECT NOT EXISTS (SELECT 1 FROM bookings b WHERE b.room = 1 AND b.starts < '2001-01-03' AND b.ends > '2001-01-01' AND NOT is_cancelled) AS is_free \gset
\if :is_free
INSERT INTO bookings (room, starts, ends) VALUES (1, '2001-01-01', '2001-01-03');
INSERT INTO audit_log VALUES ('booked');
\endif
COMMIT;
