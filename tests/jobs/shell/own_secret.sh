#!/bin/sh
# Broken: two instances each create a secret, and one announces a secret that is not the stored one.
r() { redis-cli -u "$REDIS_URL" "$@"; }
secret=$(r GET secret)
if [ -z "$secret" ]; then
    secret=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
    r SET secret "$secret"
fi
r PUBLISH registrations "$secret"
