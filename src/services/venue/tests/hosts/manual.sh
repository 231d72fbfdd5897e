#!/usr/bin/env bash
# Root types every command of archive.md and backup.md, on a host with the settings of capacity.md
# whose service has its own user. Meanwhile the storage of the copies is unmounted, and hangs.
# usage, as root in the project's directory: hwconfig/lab.sh manual.sh RIALTO FOLDER
set -euxo pipefail
[[ $$ == 1 ]] || { echo "run this through hwconfig/lab.sh" >&2 && exit 64; }
chown 64999 "$2" || { echo "this test needs root, for a second user" >&2 && exit 77; }
chown 0 "$2" && chmod 755 "$2"
project=$PWD
mkdir -m 755 "$2"/{bin,lib,srv,clock,storage,backups,safe} /run/{upper,work}
mount --bind "$(dirname "$1")" "$2/bin"
mount --rbind "$2" /mnt
mount --bind /mnt/lib /var/lib
mount --bind /mnt/srv /srv
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc
mount -t tmpfs -o mode=755 none /mnt/storage
mount --bind /mnt/storage /mnt/backups
rm -rf /etc/rialto
id rialto || { echo rialto:x:64999:64999::/:/bin/false >>/etc/passwd && echo rialto:x:64999: >>/etc/group; }
cd /mnt
PATH=/mnt/bin:$PATH
umask 077
trap '(($? == 0)) || tail -n 40 node.log' EXIT

blocks() { sed -n "/\`\`\`$1/,/\`\`\`\$/{/\`\`\`/d;s/^ *//;p}" "$project/docs/operating/$2.md"; }
{ blocks sh archive && blocks sh backup; } >untyped

# typed PATTERN: runs the manual's commands with this pattern, for a venue of one host.
typed() {
    grep -e "$1" untyped | sed 's/ --hosts .*//' | bash -ex
    sed -i "\\,$1,d" untyped
}

# says TEXT COMMAND...: repeats the command until it prints the text.
says() {
    local - end=$((SECONDS + 90)) said
    set +x
    until said=$("${@:2}" 2>&1 || true) && [[ $said == *"$1"* ]]; do
        ((SECONDS < end)) || { echo "$said" && return 1; }
        sleep 0.3
    done
}

set_clock() {
    unset LD_PRELOAD
    cc -shared -fPIC -DSHIFT=$(($(date -ud "$1 10:00" +%s) - EPOCHSECONDS)) -o clock/clock.so \
        "$project/tests/released/clock.c"
    chmod 755 clock/clock.so
    export LD_LIBRARY_PATH=/mnt/clock:${LD_LIBRARY_PATH:-/lib} LD_PRELOAD=/mnt/clock/clock.so
}

service=(setpriv --reuid rialto --regid rialto --clear-groups)
start() {
    (umask 027 && exec "$@" rialto run) >>node.log 2>&1 &
    node=$!
    says "this node serves" rialto doctor
}
stop() {
    kill "$@" $node
    wait $node || true
    [[ -z $(find /var/lib/rialto /etc/rialto/* ! -user rialto) ]]
}
order() { rialto client --connect 127.0.0.1:9001 --secrets secrets.txt --user "$@"; }
fill_log() { awk 'BEGIN { while (n++ < 9000) print "buy 1 GLOBX 112.00 ioc" }' | order BETA01 >/dev/null; }
desk() { rialto desk --secret "staff/$1.secret" "${@:2}"; }
web() { curl --silent --noproxy '*' --max-time 20 --cookie jar --cookie-jar jar "http://127.0.0.1:8080$1"; }
daily() { rialto backup "/mnt/backups/$1" --days /mnt/backups/days "${@:2}"; }
archive() { echo /var/lib/rialto/archive/2* | sed 's,[^ ]*/,,g; s/^/from /'; }

# day DATE ACTION...: a day with a trade and more actions of the seller, after a restart.
day() {
    local days=(/var/lib/rialto/archive/2*) name=${1//-/}
    stop
    set_clock "$1"
    start "${service[@]}"
    rialto market day-start
    order ALFA01 buy 1 ACME 25.00
    order BETA01 "sell 1 ACME 25.00" "${@:2}"
    # A released segment leaves the log when that needs a new one.
    [[ $1 != 2026-11-27 ]] || fill_log
    rialto market day-end
    says "${name:2}" archive
    says closing ls "${days[-1]}"
}

set_clock 2026-11-20
{
    echo 'node.host_checks = "off"
        logs = { command_segment_mib = 1, event_segment_mib = 1 }
        capacity.orders = 4096
        snapshots.every_commands = 5'
    blocks toml capacity | sed s/RETL/ALFA/
} >settings.toml
rialto init --market "$project/hwconfig/market-small.toml" --settings settings.toml \
    --api-firm ALFA --unsafe-api-firm
cp -r /var/lib/rialto/{secrets.txt,staff} .

# Root runs the first day itself, and its node is killed.
start
says 4711 desk admin1 withdraw 1001 5.00 USD --reference 4711 --reason payout
desk admin2 decline 1 --reason "the signature differs"
order ALFA01 buy 30 ACME 24.50 gtc
order BETA01 sell 10 ACME 24.50
fill_log
web "$(rialto api link --account 1001 | grep -o '/sign-in.*')"
old=$(web '/v1/orders?open=true' | grep -Po '"orderId":"\K\d+')
rialto market day-end
says 261120 archive
stop -KILL
start "${service[@]}"
day 2026-11-23
typed "backup .* --days"
says "in order; the days up to 2611230001" rialto doctor
setpriv --reuid 64998 --regid rialto --clear-groups rialto archive verify /mnt/backups/days

# Another tool fills the empty mount point. No day leaves, not even one that was recorded.
umount --lazy /mnt/backups
for date in 11-24 11-25 11-26 11-27; do day 2026-$date; done
says "is not mounted" daily refused
cp -a /var/lib/rialto/archive /mnt/backups/days
day 2026-11-30 "sell 20 ACME 24.50"
says "is not mounted; the days up to 2611230001" rialto doctor
says "from 2611200001" archive

# Every access to a file system whose server never answers waits.
python3 -c 'import ctypes, os, signal
options = b"fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other" % os.open("/dev/fuse", os.O_RDWR)
assert ctypes.CDLL(None).mount(b"silent", b"/mnt/backups", b"fuse", 0, options) == 0
signal.pause()' &
server=$!
says "silent /mnt/backups" cat /proc/mounts
day 2026-12-01
says "does not answer" rialto doctor
says "from 2611200001" archive
kill $server
umount --lazy /mnt/backups

# The storage returns to a running node, and the other tool is enough.
mount --bind /mnt/storage /mnt/backups
cp -au /var/lib/rialto/archive/2* /mnt/backups/days
says "in order; the days up to 2612010001" rialto doctor
says "from 2611250001" archive
[[ $(<node.log) != *"Permission denied"* && ! -e /var/lib/rialto/logs/events/00000000.seg ]]
says "report load" rialto report orders --account 1001 --database /var/lib/rialto/reporter/report.db
web "$(rialto api link --account 1001 | grep -o '/sign-in.*')"
says '"executedQuantity":"30","averagePrice":null' web "/v1/order/$old"
says '"quantity":"20"' web "/v1/execution?orderId=$old"

typed "rialto archive"
typed "rialto report"
typed "rialto backup"
typed --drill
stop
rm -r /var/lib/rialto /etc/rialto
typed "restore /mnt"
start "${service[@]}"
says "the signature differs" desk admin1 audit
rialto market day-start
typed --release

# The oldest copy is given up.
mv /mnt/backups/days/2611200001 .
says "lacks earlier days" rialto doctor
daily anew --anew
says "archive.copies is in order" rialto doctor
# As on a file server, no capability lets the node's user write here, so root does.
setpriv --bounding-set -dac_override rialto backup /mnt/backups/roots
[[ -O /mnt/backups/roots ]]
umount --lazy /mnt/backups
says "on this host's own disk" daily local --anew
mount --bind /mnt/storage /mnt/backups
stop

# SQLite gives root's new files away, unless it is killed first. Here it lacks the right.
database=/var/lib/rialto/reporter/report.db
python3 -c "import sqlite3; db = sqlite3.connect('$database'); db.execute('VACUUM'); db.close()"
setpriv --bounding-set -chown rialto report cash --database $database
[[ -z $(find /var/lib/rialto ! -user rialto) ]]
rialto report run --once --logs /var/lib/rialto/logs --archive /mnt/backups/days --database week.db
"${service[@]}" cat /var/lib/rialto/logs/reported
rm /var/lib/rialto/logs/reported
rialto report people key people.key
rialto report people show 1 --key people.key --database $database || true
says "uid 0 " rialto report people accesses --database $database

typed --from-log
start "${service[@]}"
stop
[[ ! -s untyped ]]
