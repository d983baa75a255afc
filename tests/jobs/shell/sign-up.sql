-- Broken: two instances both find the address unused. FOR UPDATE locks no missing row.
BEGIN;
SELECT id FROM guests WHERE lower(email) = 'a@example.com';
\if :ROW_COUNT
\else
INSERT INTO audit_log VALUES ('signed up');
INSERT INTO guests (email) VALUES ('a@example.com');
\endif
COMMIT;
