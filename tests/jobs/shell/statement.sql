-- Broken: a transfer between its two reads makes the total wrong.
BEGIN;
SELECT sum(balance) AS first FROM wallets WHERE id = 1 \gset
SELECT sum(balance) AS second FROM wallets WHERE id = 2 \gset
INSERT INTO job_runs (processed) VALUES (:first + :second);
COMMIT;
