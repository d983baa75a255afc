#!/bin/sh
# Correct: it claims each item for a lease, counts each claim, and finishes an item only while it owns it.
q() { psql -qXAtv ON_ERROR_STOP=1 -c "$1"; }
free="SELECT id FROM items WHERE state = 'new' OR leased_until < now() ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
claim="UPDATE items SET state = 'running', owner = $$, leased_until = now() + '5 min', attempts = attempts + 1"
while id=$(q "$claim WHERE id = ($free) RETURNING id") && [ -n "$id" ]; do
    q "UPDATE items SET state = 'done', leased_until = NULL WHERE id = $id AND owner = $$ AND state = 'running'"
done
