-- Counts, then inserts. With `:lock` empty, two runs can both add the last project that the plan allows.
BEGIN;
SELECT projects_max FROM plans :lock \gset
SELECT count(*) < :projects_max AS has_room FROM projects \gset
\if :has_room
INSERT INTO projects DEFAULT VALUES;
\endif
COMMIT;
