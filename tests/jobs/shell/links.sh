#!/bin/sh
# Jobs on the tables of `links.sql`, whose damage or lack of it shows only in masked values or after another run.
q() { psql -qXAtv ON_ERROR_STOP=1 -c "$1"; }
copy_changes() {
    q "INSERT INTO copies SELECT id, email FROM contacts WHERE updated_at > (SELECT until FROM syncs)
       ON CONFLICT (id) DO UPDATE SET email = excluded.email"
}
case $1 in
# Broken: the latest order may be that of another customer.
order-by-max)
    q "INSERT INTO orders (customer) VALUES ('$2')"
    q "INSERT INTO order_lines (order_id, article) SELECT max(id), '$3' FROM orders"
    ;;
order)
    id=$(q "INSERT INTO orders (customer) VALUES ('$2') RETURNING id")
    q "INSERT INTO order_lines (order_id, article) VALUES ($id, '$3')"
    ;;
# Broken: two entries can have the same predecessor.
append)
    previous=$(q "SELECT hash FROM journal ORDER BY id DESC LIMIT 1")
    q "INSERT INTO journal (previous, hash) VALUES ('$previous', md5('$previous' || clock_timestamp()))"
    ;;
edit) q "UPDATE contacts SET email = 'new@example.com', updated_at = now() WHERE id = 2" ;;
# Broken: an edit between the two statements is never copied.
sync-late) copy_changes && q "UPDATE syncs SET until = now()" ;;
sync)
    started=$(q "SELECT now()")
    copy_changes && q "UPDATE syncs SET until = '$started'"
    ;;
# Correct: the loser of a number rolls back, and its basket waits for the next run.
bill)
    psql -qXv ON_ERROR_STOP=1 <<'SQL'
BEGIN;
SELECT coalesce((SELECT id FROM baskets WHERE NOT is_billed ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED), 0) AS basket,
    (SELECT count(*) + 1 FROM bills) AS number \gset
INSERT INTO bills SELECT id, :number FROM baskets WHERE id = :basket;
UPDATE baskets SET is_billed = true WHERE id = :basket;
COMMIT;
SQL
    ;;
esac
