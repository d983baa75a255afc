#!/bin/sh
# An adapter for a lease in files, so that tests need no server. Grant N is the file LOCK.N, which holds its deadline.
# Usage: file_lease.sh DIRECTORY [DEFECT]
set -C
defect=${2-} setups=0 releases=0

field() {
    value=${request#*\""$1"\":}
    value=${value%%[,\}]*} value=${value#\"} value=${value%\"}
}

read_clock() {
    read -r seconds _ </proc/uptime
    now=${seconds%.*}${seconds#*.}0
}

is_free() {
    [ "$token" = 0 ] || [ -e "$lock.$token.released" ] ||
        { [ "$defect" != no-lease ] && read -r until <"$lock.$token" && [ "$now" -ge "$until" ]; }
}

acquire() {
    case $defect in always-grants) return 0 ;; never-grants) return 1 ;; esac
    while [ -e "$lock.$((token + 1))" ]; do token=$((token + 1)); done
    if ! is_free; then
        [ "$defect" = noisy ] && outcome=info more=",\"error\":\"<busy> $lock after $now ms\""
        field wait_ms
        case $defect in sleeps) sleep "${value}e-3" ;; oversleeps) sleep 1.7 ;; esac
        return 1
    fi
    token=$((token + 1)) deadline=$((now + lease))
    echo "$deadline" 2>/dev/null >"$lock.$token"
}

release() {
    releases=$((releases + 1))
    case $defect in
    no-release) return ;;
    release-raises) outcome=info more=',"error":"<bad> script"' && return ;;
    slow) sleep 0.55 ;;
    stalls-once) [ "$releases" = 1 ] || [ "$releases" -gt 2 ] || sleep 1.2 ;;
    releases-any) while [ -e "$lock.$((token + 1))" ]; do token=$((token + 1)); done ;;
    esac
    : >|"$lock.$token.released"
}

while read -r request; do
    outcome=ok more=
    read_clock
    field op
    case $value in
    setup)
        setups=$((setups + 1)) token=0 more=',"protocol":1,"library":"file-lease 1.0","check":true'
        field lock && lock=$1/$value
        field lease_ms && lease=$value deadline=$((now + value))
        case $defect in
        private-lock) lock=$lock-$$ ;;
        fixed-name) lock=$1/fixed ;;
        wrong-unit) lease=${lease}000 ;;
        esac
        [ "$defect$setups" = crashes6 ] && echo 'out of luck' >&2 && exit 7
        ;;
    acquire) if acquire; then more=",\"token\":$token"; elif [ "$outcome" = ok ]; then outcome=fail; fi ;;
    check) [ "$now" -lt "$deadline" ] || outcome=fail ;;
    release) release ;;
    esac
    [ "$defect$value" = no-leaseacquire ] && more=$more',"lease_ms":0'
    field id
    echo "{\"id\":$value,\"outcome\":\"$outcome\"$more}"
done
