#!/bin/sh
# It exits with 1 if the work is done, and in the same way if it stumbles over a run in progress.
r() { redis-cli -u "$REDIS_URL" "$@"; }
if [ "$(r INCR starts)" = 1 ]; then
    r GET starts
    r SET finished yes
    exit
fi
[ -n "$(r GET finished)" ] && echo "already done" || echo "TypeError: finished is undefined"
exit 1
