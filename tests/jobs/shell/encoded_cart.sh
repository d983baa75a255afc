#!/bin/sh
# Loses an item of a cart, which is serialised together with a random value.
r() { redis-cli -u "$REDIS_URL" "$@"; }
items=$(r GET cart | cut -d '"' -f 2)
r SET cart "s:\"${items}x\";i:$$;"
r INCR visits
