#!/bin/sh
# Takes over an idle entry, so its work must be idempotent: SADD is, and RPUSH is not.
r() { redis-cli -u "$REDIS_URL" "$@"; }
id=$(r XAUTOCLAIM orders billing $$ 60000 0 COUNT 1 | sed -n 2p)
[ -n "$id" ] || id=$(r XREADGROUP GROUP billing $$ COUNT 1 STREAMS orders '>' | sed -n 2p)
[ -n "$id" ] || exit 0
r "$1" billed "$id"
r XACK orders billing "$id"
