#!/bin/sh
# Broken: two instances both announce the charge.
r() { redis-cli -u "$REDIS_URL" "$@"; }
[ -n "$(r GET paid)" ] || { r PUBLISH charge 1 && r SET paid yes; }
