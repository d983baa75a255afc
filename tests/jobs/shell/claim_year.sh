#!/bin/sh
# Broken: a year belongs to its first user, who may add any number of receipts.
owner=$(psql -XAtc 'SELECT number FROM receipts WHERE year = 1 LIMIT 1')
[ "${owner:-$1}" != "$1" ] || psql -Xc "INSERT INTO receipts VALUES (1, $1)"
