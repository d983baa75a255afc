CREATE TABLE job_locks (name text PRIMARY KEY, locked_at timestamptz);
INSERT INTO job_locks VALUES ('fees', NULL);
