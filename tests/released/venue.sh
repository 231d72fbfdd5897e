#!/usr/bin/env bash
# `make-N` packs the files of a venue that RIALTO has run. `open-N` checks that RIALTO continues from
# them. N is the version of the rules of the first fixture with these files, or `disk`.
# `open-journal` checks only the power cut in the files of `make-8`.
# `back-disk` and `back-memory` upgrade a venue of the release whose `rialto` is FILE to RIALTO, and
# go back.
# The files name their paths and addresses, so both run in namespaces, with FOLDER at /mnt.
# usage: hwconfig/lab.sh tests/released/venue.sh make-N|open-N|back-DURABILITY RIALTO FILE FOLDER
set -euxo pipefail
rialto=$(realpath "$2") packed=$(realpath "$3") here=$(dirname "$(realpath "$0")")
mount --bind "$4" /mnt
cd /mnt
trap '(($? == 0)) || tail -n 30 ./*.log' EXIT

on() { RIALTO_CONFIG=/mnt/$1/node.toml "$rialto" "${@:2}"; }
start() { "$rialto" run --config "/mnt/$1/node.toml" >"$1.log" 2>&1 & nodes+=($!); }
stop() { kill "${nodes[@]}" && wait && nodes=(); }
join() { "$rialto" join 127.0.1.1 --token "1/tokens/$1.token" --directory "/mnt/$1"; }
desk() { on "$1" desk --secret "1/staff/$2.secret" "${@:3}"; }
order_at() { "$rialto" client --connect 127.0.1.100:9001 --secrets "$1/secrets.txt" --user "${@:2}"; }
order() { order_at 1 "$@"; }
trades() { "$rialto" report trades --database "$1/reporter/report.db"; }
reconcile() { "$rialto" report reconcile --database "$1/reporter/report.db" --logs "$1/logs" 2>&1; }

# says TEXT COMMAND...: repeats the command until it succeeds and prints the text, at most for `timeout_s`.
says() {
    local end=$((SECONDS + ${timeout_s:-60})) said
    until said=$("${@:2}") && [[ $said == *"$1"* ]]; do
        ((SECONDS < end)) || return
        sleep 0.2
    done
}

# found MARKET OPTION...: starts two hosts, with a key, a proposal and a trade.
found() {
    cat >>settings.toml <<END
node.host_checks = "off"
logs = { command_segment_mib = 1, event_segment_mib = 1 }
capacity.orders = 4096
snapshots.every_commands = 50
cluster.election_ms = 2000
END
    "$rialto" init --market "$1" --settings settings.toml \
        --hosts 127.0.1.1,127.0.1.2,127.0.1.3 --address 127.0.1.100 --directory /mnt/1 "${@:2}"
    start 1
    says "" join 2
    start 2
    says accepted order BETA01 sell 10 ACME 25.03
    order ALFA01 buy 10 ACME 25.03
    on 1 api key --account 1001 --scope trade >api.key
    says "" desk 1 admin1 deposit 1001 250.00 USD --reference 4711 --reason "bank transfer"
}

make-3() {
    # Version 3 has no issuers.
    grep -v '^issuer_account' "$here/../../hwconfig/market-small.toml" >/mnt/small.toml
    found /mnt/small.toml
    on 1 market day-end
    on 1 market day-start
    order BETA01 sell 1000 ACME 25.07
    says 25.03 trades 1
    says 0001 ls 1/archive
    says .snapshot find 1 -name '*.snapshot'
    on 1 backup backup
    stop
    tar --create --gzip --file "$packed" 1 2 api.key backup backup.keys
}

# The key, the staff, the proposal and the first day's trade.
has_all() {
    says "$(awk '$1 == "id" { print $2 }' api.key)" on "$1" api key list
    says 4711 desk "$1" admin2 action 1
    says 25.03 trades "$1"
}

open-3() {
    tar --extract --no-same-owner --file "$packed"
    # A token expires after a day.
    sed -i 's/"expires":[0-9]*/"expires":99999999999/' 1/control/tokens/3
    # The logs get older, and a start over 30 days after their end needs this.
    for host in 1 2; do on $host cluster confirm-date "$(date -u +%F)"; done
    start 1
    start 2
    says "" join 3
    start 3
    says executed order ALFA01 buy 1 ACME 25.07
    says 25.07 trades 1
    has_all 1
    has_all 3
    stop
    "$rialto" restore backup --today "$(date -u +%F)" --hosts 127.0.1.1 --directory /mnt/restored
    start restored
    has_all restored
    stop
}

# Browser sessions, GTC orders and corporate actions depend on the date, so programs get this one.
set_clock() {
    unset LD_PRELOAD
    mkdir -p clock
    cc -shared -fPIC -DSHIFT=$(($(date -ud "$1" +%s) - EPOCHSECONDS)) -o clock/clock.so "$here/clock.c"
    # Companions may read the libraries of LD_LIBRARY_PATH.
    export LD_LIBRARY_PATH=/mnt/clock:${LD_LIBRARY_PATH:-/lib} LD_PRELOAD=/mnt/clock/clock.so
}

web() { curl --silent --noproxy '*' --max-time 20 "http://127.0.1.100:8080$1" "${@:2}"; }
browser() { web "$1" --header "Cookie: $(<cookie)"; }

# fix TEXT NUMBER MESSAGE...: logs on with this sequence number, sends, and awaits a field.
fix() {
    python3 - "$(awk '$1 == "BETAFX" { print $2 }' 1/secrets.txt)" "$@" <<'END'
import socket, sys, time
_, secret, wanted, first, *messages = sys.argv
now = time.strftime("%Y%m%d-%H:%M:%S", time.gmtime(time.time()))
with socket.create_connection(("127.0.1.100", 9878), 30) as gateway:
    heard = b""
    for number, message in enumerate([f"A|98=0|108=30|554={secret}", *messages], int(first)):
        body = f"35={message[0]}|49=BETA|56=RIALTO|34={number}|52=NOW{message[1:]}|".replace("=NOW|", f"={now}|")
        text = f"8=FIX.4.4|9={len(body)}|{body}".replace("|", "\1").encode()
        gateway.sendall(text + b"10=%03d\1" % (sum(text) % 256))
        awaited = "35=A" if message[0] == "A" else wanted if message == messages[-1] else ""
        while awaited.encode() not in heard:
            heard += gateway.recv(65536) or sys.exit(f"the gateway has closed after {heard}")
    print(heard.decode().replace("\1", "|"))
END
}

# Orders that leave nothing but events.
fill_log() {
    awk -v left="$1" 'BEGIN { while (left--) print "buy 1 GLOBX 112.00 ioc" }' | order ALFA01 >/dev/null
}

# It needs the program `parts` in the PATH.
make-4() {
    set_clock "2026-12-28 22:00"
    export RIALTO_CHECKPOINT_EVENTS=1000 RIALTO_OPERATOR=operator1
    echo 'fix.session = [{ comp_id = "BETA", port = "BETAFX" }]' >settings.toml
    found "$here/venue-4/market.toml"
    order ALFA01 'buy 30 ACME 24.50 gtc id=kept/1' 'buy 7 ACME 25.20 stop=25.07 gtc' \
        'buy 5 ACME 24.00 until=2027-01-15' 'buy 5 GLOBX 110.00 gtc'
    order BETA01 'sell 10 ACME 24.50' 'sell 1000 ACME 25.07 gtc'
    fill_log 4500
    on 1 market day-end
    sed -i 's/^orders = 4096/orders = 8192/' {1,2}/node.toml
    says "" on 1 cluster raise-capacity
    on 1 market day-start
    says 39=0 fix 11=over-fix 1 'D|11=over-fix|55=ACME|54=2|60=NOW|38=3|40=2|44=26.00|59=1'
    on 1 market dividend GLOBX 0.50 --date 2026-12-29
    on 1 market split GLOBX 2:1 --date 2026-12-29
    on 1 market rename INITECH INIT --date 2026-12-29
    on 1 market delist INITECH --date 2027-02-01
    on 1 market halt --symbol INITECH --reason T1
    on 1 api link --account 1001 --minutes 1440 | grep -o '/sign-in.*' >used-link
    web "$(<used-link)" --include | sed -n 's/^set-cookie: \([^;]*\).*/\1/p' >cookie
    says 1001 browser /v1/account
    fill_log 2100
    says 0001 ls 2/archive
    parts 1/logs parts
    on 1 backup backup
    on 1 market day-end
    for host in 1 2; do says "2 days" reconcile $host; done
    stop
    # As if the hosts had stopped before they had finished the second day's archive.
    rm -r {1,2}/archive
    mkdir 2/archive
    cp -r parts/2* 2/archive
    mv parts 1/archive
    XZ_OPT=-9 tar --create --xz --file "$packed" 1 2 api.key cookie used-link backup backup.keys
}

open-4() {
    tar --extract --no-same-owner --file "$packed"
    set_clock "2026-12-29 06:00"
    ls 1/archive/2612280001/orders-0002.parquet 1/{archive/.open,api/candles,fix}/checkpoint
    # Host 1 has the FIX journal, so it is to lead.
    sed -i 's/^election_ms = .*/election_ms = 10000/' 2/node.toml
    start 1
    start 2
    says "" join 3
    start 3
    says '"firmLei":"000000EXAMPLE0ALFA72"' browser /v1/account
    says "401 Unauthorized" web "$(<used-link)" --include
    says '"clientOrderId":"kept/1"' browser '/v1/orders?open=true'
    says "waits for 2026-12-29 GLOBX: split 2:1" on 1 market show
    says "orders: 8192" "$rialto" log dump 1/logs/commands --kind VenueLimits
    says "canceled  ref 3 5" order ALFA01 --session PARKED --sequence 2106 'cancel 3'

    on 1 market day-start
    order ALFA01 buy 1 ACME 25.07
    says "triggered ref 2 buy 7 ACME" order ALFA01 query
    order BETA01 sell 100 ACME 24.00 ioc
    # 99,504.70, a dividend of 50.00, 8 shares at 25.07, and the 20 that were left at 24.50.
    says '"amount":"98864.14","held":"0.00"' browser /v1/account
    says '"symbol":"GLOBX","quantity":"200"' browser /v1/account
    says '"isin":"XX7990010008"' web /v1/products
    says '"haltCauses":["INSTRUMENT"]' web /v1/products
    says "waits for 2027-02-01 INIT: delist" on 1 market show
    says "|11=over-fix|" fix 150=0 3 '2|7=2|16=2'
    for host in 1 2 3; do
        has_all $host
        says 175.49 trades $host
        says "2 days" reconcile $host
        says operator1 "$rialto" report audit --database $host/reporter/report.db
        says 2612280002 "$rialto" archive verify $host/archive
    done
    stop
    "$rialto" restore backup --hosts 127.0.1.1 --directory /mnt/restored
    start restored
    has_all restored
    says "waits for 2027-02-01 INIT: delist" on restored market show
    stop
}

# next_date DATE: restarts both hosts on this date, and begins its session.
next_date() {
    set_clock "$1 10:00"
    start 1
    start 2
    says "" on 1 market day-start
}

end_date() {
    on 1 market day-end
    for host in 1 2; do says "${1}0001" ls "$host/archive"; done
    on 1 backup "backup-$1" --days days --keys backup.keys
}

tax() { "$rialto" report tax --partial --account 1001 --format csv --database "$@" 2>&1; }

# lacks_first_date HOST [DAY_OF_DECEMBER]
lacks_first_date() {
    [[ ! -e $1/archive/2612${2:-28}0001 ]] && ! tax "$1/reporter/report.db" --from "2026-12-${2:-28}"
}

make-5() {
    set_clock "2026-12-28 10:00"
    mkdir days
    printf '%s\n' 'archive = { keep_days = 2, copies = "/mnt/days" }' 'reporter.firms = ["ALFA"]' >settings.toml
    found "$here/venue-4/market.toml"
    on 1 market dividend GLOBX 0.50 --date 2026-12-29
    on 1 market split GLOBX 1:3 --date 2026-12-29
    # The next trade triggers this stop order, which then rests.
    order ALFA01 buy 7 ACME 24.90 stop=25.04 gtc
    order BETA01 sell 1 ACME 25.04
    order ALFA01 buy 1 ACME 25.04
    end_date 261228
    for day in 29 30 31; do
        stop
        next_date 2026-12-$day
        for host in 1 2; do says closing ls $host/archive/2612$((day - 1))0001; done
        end_date 2612$day
    done
    for host in 1 2; do says "report load" lacks_first_date $host; done
    stop
    XZ_OPT=-9 tar --create --xz --file "$packed" 1 2 days backup-26123? backup.keys
}

open-5() {
    tar --extract --no-same-owner --file "$packed"
    next_date 2027-01-01
    says "7 at 24.90" order BETA01 sell 9 ACME 24.90 ioc
    order BETA01 buy 10 ACME 25.10
    order ALFA01 sell 10 ACME 25.10
    # The cost of these shares is that of a lot of the removed first date.
    says 250.3 tax 1/reporter/report.db --from 2027-01-01
    says "report load" lacks_first_date 1
    end_date 270101
    reconcile 1
    stop
    "$rialto" archive verify days
    "$rialto" report load --archive days --from 2026-12-28 --to 2026-12-29 --database first.db
    says GLOBX tax first.db --from 2026-12-28 --to 2026-12-29
    # Without the first date, only a closing file has that lot.
    mv days/2612280001 .
    "$rialto" report load --archive days --from 2027-01-01 --to 2027-01-01 --database last.db
    says 250.3 tax last.db --from 2027-01-01
    mv 2612280001 days
    for backup in backup-*; do "$rialto" backup "$backup" --verify --keys backup.keys; done
    "$rialto" restore backup-261231 --keys backup.keys --hosts 127.0.1.1 --directory /mnt/restored
    start restored
    says 4711 desk restored admin2 action 1
    stop
}

# start_at TIME: starts both hosts at this time, where a calendar keeps the days.
start_at() {
    set_clock "$1"
    start 1
    start 2
}

findings() { on "$1" doctor || true; }

make-6() {
    set_clock "2027-01-04 10:00"
    mkdir days
    printf '%s\n' 'archive = { keep_days = 2, copies = "/mnt/days" }' 'reporter.firms = ["ALFA"]' \
        'node.outage_s = 4000000000' >settings.toml
    sed -e '/_bps\|^cut_\|^random_/d' -e '/^symbol/a auction_ms = 500' "$here/venue-4/market.toml" >lunch.toml
    printf '%s\n' '[calendar]' 'hours = ["07:00:00-17:30:00"]' 'breaks = ["12:00:00-13:00:00"]' >>lunch.toml
    found /mnt/lunch.toml
    order ALFA01 'sell 7 ACME market stop=24.90 gtc' 'sell 3 GLOBX 112.00'
    says executed order BETA01 buy 3 GLOBX 112.00
    stop
    start_at "2027-01-05 12:10"
    says BRK web /v1/products
    for host in 1 2; do says closing ls $host/archive/2701040001; done
    on 1 backup backup --days days
    for host in 1 2; do says "the days up to 2701040001" findings $host; done
    stop
    XZ_OPT=-9 tar --create --xz --file "$packed" 1 2 api.key days backup backup.keys
}

open-6() {
    tar --extract --no-same-owner --file "$packed"
    # Only the record in the log knows that the storage had this day.
    mv days/2701040001 .
    start_at "2027-01-05 12:30"
    says "lacks earlier days" findings 1
    says BRK web /v1/products
    stop
    mv 2701040001 days
    start_at "2027-01-05 13:01"
    says CONTINUOUS web /v1/products
    order BETA01 buy 1 ACME 24.90
    order ALFA01 sell 1 ACME 24.90
    # The stop order rests at the limit of its entry, 10 % below its stop price.
    says "7 at 22.41" order BETA01 buy 9 ACME 24.00 ioc
    # The cost of these shares is in a lot of a firm that the reporter omits.
    order ALFA01 buy 3 GLOBX 113.00
    order BETA01 sell 3 GLOBX 113.00
    says 336 "$rialto" report tax --partial --account 2001 --database 1/reporter/report.db --from 2027-01-05
    has_all 2
    stop
    "$rialto" restore backup --drill
}

# boot NUMBER: programs that start from now on find that the machine has been restarted.
boot() {
    printf '00000000-0000-4000-8000-%012d\n' "$1" >"boot-$1"
    mount --bind "boot-$1" /proc/sys/kernel/random/boot_id
}

# crash PROCESS: kills a node, whose companions then end by themselves.
crash() {
    kill -9 "$1"
    wait "$1" || true
}

has_no_processes() { ! grep --quiet --no-messages '^rialto' /proc/[0-9]*/comm; }

# These print numbers in angle brackets, so that `says` cannot match a part of one.
counter() { on "$1" stat | awk -v name="$2" '$1 == name { print "<" $2 ">" }'; }
last_scrub() { sed 's/.*"passed_s":\([0-9]*\).*/<\1>/' "$1"; }
control_flags() { od -An -tu4 -j36 -N4 "$1/control/control" | awk '{ print "<" $1 ">" }'; }

# Damages the same early frame of host 2 at each call. A reader reports it to the node.
damage_events() {
    printf damage | dd of=2/logs/events/00000000.seg bs=1 seek=4300 conv=notrunc status=none
    "$rialto" log dump 2/logs/events >/dev/null || true
}

lone_order() { order_at lone BETA01 "$@"; }

# A lone host that is killed during the day, after a snapshot.
make_lone_host() {
    printf '%s\n' 'node.host_checks = "off"' 'capacity.orders = 4096' 'snapshots.every_commands = 5' \
        'logs = { command_segment_mib = 1, event_segment_mib = 1 }' >lone.toml
    "$rialto" init --market "$here/venue-4/market.toml" --settings lone.toml --address 127.0.1.100 \
        --directory /mnt/lone
    start lone
    says accepted lone_order sell 10 ACME 25.03
    says .snapshot find lone -name '*.snapshot'
    crash "${nodes[0]}"
    nodes=()
    says "" has_no_processes
}

make-7() {
    local file=2701040001/orders-0000.parquet
    boot 1
    set_clock "2027-01-04 10:00"
    make_lone_host
    mkdir days
    printf '%s\n' 'archive = { keep_days = 2, copies = "/mnt/days" }' 'node.outage_s = 4000000000' >settings.toml
    sed -e '/_bps\|^cut_\|^random_/d' -e '/^symbol/a auction_ms = 500' \
        -e 's/open_orders_max = 100/open_orders_max = 200/' -e 's/ACME = 10000/ACME = 20000/' \
        "$here/venue-4/market.toml" >lunch.toml
    printf '%s\n' '[calendar]' 'hours = ["07:00:00-17:30:00"]' 'breaks = ["12:00:00-13:00:00"]' >>lunch.toml
    found /mnt/lunch.toml
    for host in 1 2; do echo 'block = ["127.0.9.9/32"]' >$host/access/access.toml; done
    # These reserves have more than 10,000 fills, of which the buyer needs 102.
    for _ in {1..101}; do echo "sell 100 ACME 25.03 show=1"; done | order BETA01 >/dev/null
    says executed order ALFA01 buy 102 ACME 25.03 fok
    order BETA01 'cancel-all ACME' >/dev/null
    order ALFA01 buy 2000 ACME 24.00 show=1 gtc
    stop
    start_at "2027-01-04 12:10"
    says BRK web /v1/products
    on 1 market halt --reason MWC1
    stop
    sed -i '/^\[logs\]/a scrub_pause_s = 1' {1,2}/node.toml
    start_at "2027-01-04 17:40"
    for host in 1 2; do says manifest ls $host/archive/2701040001; done
    on 1 backup backup --days days
    for host in 1 2; do says "the days up to 2701040001" findings $host; done
    for repairs in 1 2 3; do
        damage_events
        says "<$repairs>" counter 2 health.log_repairs
    done
    truncate --size +1 days/$file
    says "<2701040001>" counter 1 health.copies_damage
    for host in 1 2; do says "<36>" control_flags $host; done
    crash "${nodes[1]}"
    # No other host can replace this day now, so the request stays.
    truncate --size +1 1/archive/$file
    says 2701040001 ls 1/archive/.damaged
    says "<2701040001>" counter 1 health.archive_damage
    crash "${nodes[0]}"
    says "" has_no_processes
    # With the default pause, a start shows the stored times for a minute.
    sed -i '/^scrub_pause_s/d' {1,2}/node.toml
    XZ_OPT=-9 tar --create --xz --file "$packed" lone 1 2 api.key days backup backup.keys
}

open-7() {
    tar --extract --no-same-owner --file "$packed"
    local scrubbed
    scrubbed=$(last_scrub 1/logs/scrub)
    # These still show what the release has counted.
    rm {1,2}/logs/counters {1,2}/days/status.json
    boot 2
    set_clock "2027-01-04 20:00"
    start lone
    says accepted lone_order sell 10 ACME 25.04
    stop
    # Without the flag 32 it would distrust its snapshot, and derive all events again.
    [[ -z $(find lone -name 'events.aside-*') ]]

    truncate --size -1 days/2701040001/orders-0000.parquet
    start_at "2027-01-04 20:00"
    says "$scrubbed" counter 1 health.logs_scrubbed_s
    # Only the record knows that this copy was damaged. The archive's day comes from host 2.
    # Both scrubs have the lowest priority, so a busy machine delays them.
    timeout_s=600 says 2 grep --count "the day is no longer damaged" 1.log
    timeout_s=600 says '"damaged_days":[],"repairs":[[' cat 1/days/scrub-archive
    "$rialto" archive verify 1/archive
    says "<3>" counter 2 health.log_repairs
    stop

    # Without the flag 4 both hosts would have returned as new members, and have no quorum now.
    start_at "2027-01-05 10:00"
    # The halt has outlasted the break that it replaced, and the night.
    says MWC1 web /v1/products
    says "" on 1 market resume
    says CONTINUOUS web /v1/products
    # The iceberg shows a hundredth.
    says "20 at 24.00" order BETA01 sell 21 ACME 24.00 ioc
    # On loopback only a host's own address shows the API who its client is.
    says ADDRESS_BLOCKED web /v1/products --interface 127.0.9.9 --connect-to ::127.0.1.1:
    has_all 2
    # A fourth repair of one place within a day is refused.
    damage_events
    says "<5>" counter 2 health.log_damage
    stop
    "$rialto" restore backup --drill
}

make-disk() {
    local market=$here/../../hwconfig/market-small.toml
    boot 1
    set_clock "2027-01-05 10:00"
    printf '%s\n' 'node = { host_checks = "off", outage_s = 4000000000 }' 'capacity.orders = 4096' \
        'logs = { command_segment_mib = 1, event_segment_mib = 1 }' >lone.toml
    for name in stopped killed; do
        "$rialto" init --market "$market" --settings lone.toml --address 127.0.1.100 \
            --durability disk --directory /mnt/$name
        start $name
        says accepted order_at $name BETA01 sell 10 ACME 25.03
        says executed order_at $name ALFA01 buy 10 ACME 25.03
        says accepted order_at $name BETA01 sell 7 ACME 25.07
        if [[ $name == stopped ]]; then stop; else crash "${nodes[0]}" && nodes=(); fi
        says "" has_no_processes
    done
    echo 'node.outage_s = 4000000000' >settings.toml
    found "$market" --durability disk
    says accepted order BETA01 sell 7 ACME 25.07
    crash "${nodes[1]}"
    nodes=("${nodes[0]}")
    stop
    says "" has_no_processes
    for name in stopped killed 1 2; do control_flags $name; done
    XZ_OPT=-9 tar --create --xz --file "$packed" stopped killed 1 2
}

open-disk() {
    tar --extract --no-same-owner --file "$packed"
    boot 2
    set_clock "2027-01-05 11:00"
    # A node that assumed a loss would have canceled the resting order, or lack a quorum.
    for hosts in stopped killed "1 2"; do
        for host in $hosts; do start "$host"; done
        timeout_s=180 says "7 at 25.07" order_at "${hosts% *}" ALFA01 buy 7 ACME 25.07 ioc
        says 25.03 trades "${hosts% *}"
        stop
    done
}

# zero_from POSITION LOG: the log's only used segment loses its bytes from there on.
zero_from() {
    truncate --size "$1" "$2/00000000.seg"
    truncate --size 1M "$2/00000000.seg"
}

has_last_orders_only_in_journal() {
    grep --quiet journaled "$1/logs/commands/journal" && ! grep --quiet journaled "$1"/logs/*/*.seg
}

# cut_power HOST...: starts the stopped hosts, and kills them just after they have confirmed orders.
# Their logs then lose what was not synced. `HOST.told` and `HOST.session` of the first host keep
# what the broker was told. If a checkpoint comes before the kill, this fails, and must be repeated.
cut_power() {
    local host
    local -A events_end
    for host; do
        events_end[$host]=$("$rialto" log verify "$host/logs/events" | sed -n 's/.*up to position //p')
        # A snapshot would sync both logs.
        sed -i 's/^every_commands = .*/every_commands = 100000/' "$host/node.toml"
        start "$host"
    done
    says accepted order_at "$1" ALFA01 buy 2 ACME 24.60
    order_at "$1" BETA01 --json --wait-ms 100 'sell 2 ACME 24.60 id=journaled-1' \
        'sell 7 ACME 25.07 id=journaled-2' >"$1.told" 2>said
    kill -9 "${nodes[@]}"
    wait
    nodes=()
    says "" has_no_processes
    sed -n 's/^logged out of session \([0-9]*\).*/\1/p' said >"$1.session"
    grep --quiet '"price":250700' "$1.told"
    for host; do
        zero_from "$(durable_position "$host")" "$host/logs/commands"
        zero_from "${events_end[$host]}" "$host/logs/events"
        rm "$host"/logs/{commands,events}/positions
        has_last_orders_only_in_journal "$host"
    done
}

# The newer slot of the control file has the higher position.
durable_position() {
    for at in 56 4152; do od -An -tu8 -j$at -N8 "$1/control/control"; done | sort -n | awk 'END { print $1 }'
}

# sign_in: puts the cookie of a new browser session into the file `cookie`.
sign_in() {
    on 1 api link --account 1001 | grep -o '/sign-in.*' >used-link
    web "$(<used-link)" --include | sed -n 's/^set-cookie: \([^;]*\).*/\1/p' >cookie
}

# An order with the number that the carried order has taken.
reuse_number() { order ALFA01 --first-ref 1 --sequence 0 buy 1 ACME 24.00 || true; }

make-8() {
    boot 1
    set_clock "2027-01-05 10:00"
    # Without limits only the rules bound an order's price. Two ports cancel on disconnect.
    sed -e '/_bps\|^cut_\|^random_/d' -e '/"BETAFX"/s/"keep"/"cancel"/' \
        -e '/"BETAFX"/{p;s/BETAFX/BETA02/;s/"cancel"/&, grace_ms = 15000/}' "$here/venue-4/market.toml" >open.toml
    printf '%s\n' 'node = { host_checks = "off", outage_s = 4000000000 }' 'capacity.orders = 4096' \
        'snapshots.every_commands = 5' 'logs = { command_segment_mib = 1, event_segment_mib = 1 }' >lone.toml
    "$rialto" init --market open.toml --settings lone.toml --address 127.0.1.100 --directory /mnt/lone
    start lone
    says accepted lone_order sell 10 ACME 25.03
    says executed order_at lone ALFA01 buy 10 ACME 25.03
    says .snapshot find lone -name '*.snapshot'
    stop
    cut_power lone

    printf '%s\n' 'node.outage_s = 4000000000' \
        'fix.session = [{ comp_id = "BETA", port = "BETAFX", cancel_on_disconnect = false }]' >settings.toml
    found /mnt/open.toml --api-firm ALFA --unsafe-api-firm
    order ALFA01 buy 30 ACME 20.00 gtc
    on 1 market day-end
    on 1 market day-start
    says rejected reuse_number
    order BETA01 sell 1 ACME 500000.00 || true
    # The collar keeps this market order from the carried bid.
    says canceled order BETA01 sell 1 ACME market
    says 39=0 fix 11=over-fix 1 'D|11=over-fix|55=ACME|54=2|60=NOW|38=3|40=2|44=26.00|59=0'
    # Without its quorum the leader stalls, and then extends this port's grace period.
    order BETA02 sell 1 ACME 27.00
    kill -STOP "${nodes[1]}"
    sleep 1.5
    kill -CONT "${nodes[1]}"
    sign_in
    says 1001 browser /v1/account
    web /v1/session --request DELETE --header "Cookie: $(<cookie)" \
        --header 'Origin: http://127.0.1.100:8080' --header 'X-Account: 1001'
    fill_log 120
    for host in 1 2; do says manifest ls $host/archive/2701050001; done
    on 1 backup backup
    stop
    cut_power 1 2
    XZ_OPT=-9 tar --create --xz --file "$packed" lone 1 2 {lone,1}.{told,session} api.key backup backup.keys
}

# repeat_session HOST: what the venue now tells the broker of `cut_power` about the same session.
repeat_session() { order_at "$1" BETA01 --json --session "$(<"$1.session")" query; }

open-journal() {
    local hosts host first
    tar --extract --no-same-owner --file "$packed"
    boot 2
    set_clock "2027-01-05 11:00"
    for hosts in lone "1 2"; do
        first=${hosts% *}
        for host in $hosts; do
            has_last_orders_only_in_journal "$host"
            start "$host"
        done
        timeout_s=180 says "$(<"$first.told")" repeat_session "$first"
        says "7 at 25.07" order_at "$first" ALFA01 --session "$(<"$first.session")" buy 7 ACME 25.07 ioc
        says 24.6 trades "$first"
        stop
        for host in $hosts; do
            says ": equal" "$rialto" log replay "$host/logs/commands" --events "$host/logs/events"
        done
    done
}

open-8() {
    tar --extract --no-same-owner --file "$packed"
    boot 2
    set_clock "2027-01-05 11:00"
    start 1
    start 2
    says "" join 3
    start 3
    says rejected reuse_number
    # BETA02 loses its order after its grace period. That of BETAFX would have ended before.
    timeout_s=120 says Canceled "$rialto" log dump 1/logs/events --kind Canceled
    says "3 at 26.00" order ALFA01 buy 10 ACME 26.00 ioc
    sign_in
    says '"lastSignOut":1799143223372' browser /v1/account
    for host in 1 2 3; do has_all $host; done
    stop
    "$rialto" restore backup --drill
}

# The release founds the venue, so its rules stay active whichever newer ones RIALTO knows.
back() {
    local new=$rialto rialto=$packed day
    set_clock "2026-12-21 10:00"
    printf '%s\n' 'archive = { keep_days = 2, copies = "/mnt/days" }' 'reporter.firms = ["ALFA"]' \
        'fix.session = [{ comp_id = "BETA", port = "BETAFX" }]' >settings.toml
    found "$here/venue-4/market.toml" --api-firm ALFA --unsafe-api-firm "$@"
    order ALFA01 buy 30 ACME 24.50 gtc id=kept/1
    end_date 261221
    for day in 22 23 24 28; do
        stop
        # Each of the two takes an open day over from the other, and removes days.
        next_date 2026-12-$day
        says accepted order BETA01 sell 1 ACME 25.$day
        order ALFA01 buy 1 ACME 25.$day
        fill_log 100
        if ((day == 22 || day == 24)); then
            ((day == 22)) || says 39=0 fix 11=new 1 'D|11=new|55=ACME|54=2|60=NOW|38=3|40=2|44=26.00'
            stop
            if ((day == 22)); then rialto=$new; else rialto=$packed; fi
            start 1
            start 2
            # The takeover leaves a gap, which a broker must request.
            ((day == 22)) || says "|11=old|" fix 11=old 3 '2|7=3|16=0' \
                'D|11=old|55=ACME|54=2|60=NOW|38=4|40=2|44=25.90'
            ((day == 22)) || says "4 at 25.90" order ALFA01 buy 4 ACME 25.90 ioc
        fi
        says "1 at 24.50" order BETA01 sell 1 ACME 24.50 ioc
        for host in 1 2; do
            says 25.$day "$rialto" report trades --database $host/reporter/report.db --from 2026-12-$day
        done
        end_date 2612$day
        if ((day == 23)); then
            for host in 1 2; do says "report load" lacks_first_date $host 21; done
        fi
    done
    for host in 1 2; do
        says "" test ! -e $host/archive/2612230001
        says "2 days" reconcile $host
        says 4711 desk $host admin2 action 1
    done
    sign_in
    says '"clientOrderId":"kept/1"' browser '/v1/orders?open=true'
    says '"costQuantity":"22"' browser /v1/account/holdings
    stop
    [[ -z $(find . -name 'report.db.lost*') ]]
    # The release reads the archive, the closing files and the backup that RIALTO has written.
    "$rialto" archive verify days
    "$rialto" report load --archive days --from 2026-12-24 --database last.db
    "$rialto" restore backup-261223 --keys backup.keys --drill
}

back-disk() { back --durability disk; }
back-memory() { back --durability memory; }

"$1"
