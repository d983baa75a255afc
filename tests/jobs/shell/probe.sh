#!/bin/sh
# Broken: asking whether a report is running takes its lock for a moment, in which the elected instance is refused.
r() { redis-cli -u "$REDIS_URL" "$@"; }
take() { [ "$(r SET "$1" $$ NX EX "$2")" = OK ]; }
take running 60 || exit 0
r DEL running
take elected 3600 && take running 60 || exit 0
r RPUSH reports 0900
r DEL running
