#!/usr/bin/env bash
# `make` packs the files of a venue that RIALTO has run. `open` checks that RIALTO continues from them.
# The files name their paths and addresses, so both run in namespaces, with FOLDER at /mnt.
# usage: hwconfig/lab.sh tests/released/venue.sh make|open RIALTO FILE.tar.gz FOLDER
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
order() { "$rialto" client --connect 127.0.1.100:9001 --secrets 1/secrets.txt --user "$@"; }
trades() { "$rialto" report trades --database "$1/reporter/report.db"; }

# says TEXT COMMAND...: repeats the command until it succeeds and prints the text.
says() {
    local end=$((SECONDS + 60)) said
    until said=$("${@:2}") && [[ $said == *"$1"* ]]; do
        ((SECONDS < end)) || return
        sleep 0.2
    done
}

make() {
    cat >settings.toml <<END
node.host_checks = "off"
logs = { command_segment_mib = 1, event_segment_mib = 1 }
capacity.orders = 4096
snapshots.every_commands = 50
cluster.election_ms = 2000
END
    "$rialto" init --market "$here/../../hwconfig/market-small.toml" --settings settings.toml \
        --hosts 127.0.1.1,127.0.1.2,127.0.1.3 --address 127.0.1.100 --directory /mnt/1
    start 1
    says "" join 2
    start 2
    says accepted order BETA01 sell 10 ACME 25.03
    order ALFA01 buy 10 ACME 25.03
    on 1 api key --account 1001 --scope trade >api.key
    says "" desk 1 admin1 deposit 1001 250.00 USD --reference 4711 --reason "bank transfer"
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

open() {
    tar --extract --no-same-owner --file "$packed"
    # A token expires after a day.
    sed -i 's/"expires":[0-9]*/"expires":99999999999/' 1/control/tokens/3
    start 1
    start 2
    says "" join 3
    start 3
    says executed order ALFA01 buy 1 ACME 25.07
    says 25.07 trades 1
    has_all 1
    has_all 3
    stop
    "$rialto" restore backup --hosts 127.0.1.1 --directory /mnt/restored
    start restored
    has_all restored
    stop
}

"$1"
