-- Broken: each of two people leaves because the other is on call.
BEGIN;
SELECT count(*) > 1 AS may_leave FROM staff WHERE is_on_call \gset
\if :may_leave
UPDATE staff SET is_on_call = false WHERE id = :id;
\endif
COMMIT;
