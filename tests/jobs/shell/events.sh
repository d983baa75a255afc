#!/bin/sh
# Producers and consumers of the events in `events.sql`.
q() { psql -qXAtv ON_ERROR_STOP=1 -c "$1"; }
add_up() { q "UPDATE summary SET total = total + (SELECT coalesce(sum(amount), 0) FROM events WHERE $1)"; }
case $1 in
produce)
    shift
    for amount; do q "INSERT INTO events (amount) VALUES ($amount)"; done
    ;;
produce-if-open) for amount in 5 7; do [ "$(q "SELECT id FROM summary")" != 1 ] || q "INSERT INTO events (amount) VALUES ($amount)"; done ;;
# Two different statements, which are no loop.
produce-pair) q "INSERT INTO events (amount) VALUES (5)" && q "INSERT INTO events VALUES (DEFAULT, 7)" ;;
drain)
    q "WITH taken AS (DELETE FROM events RETURNING amount) UPDATE summary SET total = total + (SELECT coalesce(sum(amount), 0) FROM taken)"
    ;;
# Broken: an event between the two statements is never counted.
delete-late) add_up true && q "DELETE FROM events" ;;
mark-late) add_up "id > last_id" && q "UPDATE summary SET last_id = (SELECT max(id) FROM events)" ;;
# Correct with one producer that commits each event at once.
mark-early)
    last=$(q "SELECT max(id) FROM events")
    add_up "id > last_id AND id <= $last" && q "UPDATE summary SET last_id = $last"
    ;;
# Broken if the events belong together: it settles them once, as soon as there is a new one.
close)
    is_due=$(q "SELECT count(*) > 1 AND min(amount) > 0 FROM events")
    [ "$is_due" = f ] || q "UPDATE events SET amount = 0"
    ;;
# Correct: it replaces the events with one bill, which is negative.
bill) q "WITH taken AS (DELETE FROM events WHERE amount > 0 RETURNING amount) INSERT INTO events (amount) SELECT -sum(amount) FROM taken HAVING count(*) > 0" ;;
# Correct together. The first notes the total at the time of its event, and the second takes one event at a time.
produce-from-total) q "INSERT INTO events (amount) SELECT total + 100 FROM summary" ;;
take-new)
    taken="DELETE FROM events WHERE id = (SELECT min(id) FROM events WHERE amount >= 100) RETURNING amount"
    while [ -n "$(q "WITH taken AS ($taken) UPDATE summary SET total = total + amount FROM taken RETURNING total")" ]; do :; done
    ;;
# Broken against itself: the columns can end up from different runs.
assign) q "UPDATE summary SET total = $2" && q "UPDATE summary SET last_id = $2" ;;
esac
