#!/bin/sh
# A sync and a login change different columns of one profile, and either may have to create it.
q() { psql -qXAtv ON_ERROR_STOP=1 -c "$1"; }
case $1 in
login)
    q "INSERT INTO profiles VALUES ('ana', '', 0) ON CONFLICT DO NOTHING"
    q "UPDATE profiles SET logins = logins + 1"
    ;;
# No serial run gets past the insert. The sync then writes back a stale count, unless `$2` replaces that.
sync)
    [ -n "$(q "UPDATE profiles SET phone = '555' RETURNING 1")" ] && exit
    q "INSERT INTO profiles VALUES ('ana', '555', 0)" 2>/dev/null && exit
    logins=$(q "SELECT logins FROM profiles")
    q "UPDATE profiles SET phone = '555', logins = ${2:-$logins}"
    ;;
esac
