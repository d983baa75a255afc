#!/bin/sh
# Jobs whose keys are right in any interleaving. Only their files or their output show whether they have a race.
r() { redis-cli -u "$REDIS_URL" "$@"; }
case $1 in
append) [ "$(r GET sent)" ] || { echo "7,ann,$$" >>payouts.csv && r SET sent 1 >/dev/null; } ;;
append-claimed) [ "$(r SETNX sent 1)" = 0 ] || echo "7,ann,$$" >>payouts.csv ;;
count)
    count=$(cat count.txt 2>/dev/null || echo 0)
    r INCR started >/dev/null && r INCR finished >/dev/null
    echo $((count + 1)) >count.txt
    ;;
admit) if [ "$(r GET used)" ]; then echo refused; else r SET used 1 >/dev/null && echo admitted; fi ;;
reveal) r GET secret && r DEL secret >/dev/null ;;
reveal-once) secret=$(r GET secret) && if [ "$(r DEL secret)" = 1 ]; then echo "$secret"; fi ;;
fill-cache)
    echo "started as $$" >>journal.txt
    [ "$(r GET rate)" ] || { echo 'INFO cache miss' | tee -a job.log && r SET rate 5 >/dev/null; }
    echo 'the rate is 5'
    ;;
esac
