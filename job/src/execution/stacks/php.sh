#!/bin/sh
# Stands in for `php`. Before PHP 8.4, the built-in server runs a router script without `auto_prepend_file`, so
# this gives it a router that loads the hook first.
previous='' is_server=''
for argument; do
  shift
  case $is_server,$previous,$argument in
  *,*,-S) is_server=yes ;;
  yes,[!-]*,*.php)
    export FENCEPOST_ROUTER="$argument"
    argument=$FENCEPOST_STACKS/router.php
    ;;
  esac
  set -- "$@" "$argument"
  previous=$argument
done
exec "$FENCEPOST_PHP" "$@"
