#!/bin/bash
# Writes a data set with a released program: a day of varied trading, a day that is still open, two snapshots, and
# the archive of the first day. `rialto-archive` of the same release must lie beside the program.
# usage: make.sh RIALTO DIRECTORY        needs user namespaces and 10 s; root is not needed
set -eu
[ "${IN_LAB:-}" ] || IN_LAB=1 exec unshare --map-root-user --net "$0" "$(realpath "$1")" "$(realpath -m "$2")"
rialto=$1 out=$2 here=$(dirname "$(realpath "$0")")
ip link set lo up
# The control file must survive a reboot, so nothing of this is in shared memory.
work=$(mktemp -d /var/tmp/rialto-released-XXXXXX)
trap 'kill "$node" 2>/dev/null || true; rm -rf "$work"' EXIT
mkdir "$out"
cd "$work"

cat >node.toml <<T
[node]
id = 1
name = "released"
[logs]
directory = "$work/logs"
command_segment_mib = 1
event_segment_mib = 1
refuse_orders_percent = 101
hand_over_percent = 101
[snapshots]
every_commands = 0
[control]
directory = "$work/control"
cluster_key_file = "$work/control/cluster.key"
[order_entry]
backend = "kernel"
listen = "127.0.0.1:9001"
ufo_port = 9003
allow = ["127.0.0.0/8"]
connections_max = 16
connections_per_source_max = 16
[feed]
group = "239.9.9.9:9100"
source = "127.0.0.1"
[admin]
listen = "127.0.0.1:9002"
[placement]
threads = [{ agents = ["order_entry", "sequencer", "engine", "market_data", "admin"] }]
[capacity]
orders = 4096
ports = 16
accounts = 16
instruments = 16
T

start() {
    rm -f said
    "$rialto" run --config node.toml "$@" >said 2>>log &
    node=$!
    until grep -qs ready said; do kill -0 $node; sleep 0.02; done
}
secret() { awk -v port="$1" '$1 == port { print $2 }' secrets new-secrets 2>/dev/null; }
# PORT ORDER..: what it is told stays in the file `told`.
way="--connect 127.0.0.1:9001"
trades() {
    local port=$1; shift
    RIALTO_SECRET=$(secret "$port") "$rialto" client $way --user "$port" --json --wait-ms 40 "$@" >told || [ -s told ]
}
operator() { "$rialto" market "$@" --admin 127.0.0.1:9002 --port OPER01 --secrets secrets; }
# Two bytes of length, and a packet of SoupBinTCP.
packet() { printf "\\x$(printf %02x $((${#1} / 4 >> 8)))\\x$(printf %02x $((${#1} / 4 & 255)))$1" >&3; }
hex() { printf %s "$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }
# Orders of OUCH 4.2, whose tokens are TOKEN: SIDE SHARES SYMBOL PRICE, the price in 1/10,000.
older() {
    exec 3<>/dev/tcp/127.0.0.1/9001
    packet "$(hex "L$(printf '%-6s%-10s%10s%20s' ALFA42 "$(secret ALFA42)" '' 1)")"
    while [ $# -gt 0 ]; do
        local number price
        number=$(printf %08x "$3" | sed 's/../\\x&/g') price=$(printf %08x "$5" | sed 's/../\\x&/g')
        packet "$(hex "UO$(printf %-14s "$1")$2")$number$(hex "$(printf %-8s "$4")")$price\\x00\\x01\\x86\\x9f$(
            hex '    YAN')\\x00\\x00\\x00\\x00$(hex 'NN')"
        shift 5
    done
    sleep 0.1
    exec 3>&-
}

# As many orders of all kinds, one a line, the same for the same seed. Those of references up to FIRST are known.
any_orders() { # SEED COUNT FIRST
    awk -v seed="$1" -v count="$2" -v last="$3" '
        function any(n) { return int(rand() * n) }
        BEGIN {
            srand(seed)
            split("ioc fok post hidden show=10 min=5 for=1 day", how, " ")
            while (count-- > 0) {
                what = any(10); old = last - any(12); shares = 1 + any(120)
                price = sprintf("%.2f", 24.8 + any(60) / 100)
                if (what == 0) print "cancel " old, any(3) ? "" : any(40)
                else if (what == 1) { print "replace " old, shares, price; last++ }
                else if (what == 2) print "modify " old, any(2) ? "sell" : "buy", any(60)
                else {
                    print any(2) ? "buy" : "sell", shares, "ACME", any(12) ? price : "market", any(2) ? "" : how[1 + any(8)]
                    last++
                }
            }
        }'
}

start --market "$here/market.toml" --secrets secrets

# Transfers, and two days after which version 2 has forgotten them. The first release has no such command.
if "$rialto" market deposit --help >/dev/null 2>&1; then
    operator deposit 1001 250.00 USD --reference 4711 --config node.toml
    operator withdraw 2001 5 ACME --reference 4712 --config node.toml
    for _ in 1 2; do operator day-end; operator day-start; done
fi

# An opening auction, and one that is left without a price.
operator phase opening-auction --reason OPEN
trades ALFA01 'buy 300 ACME 25.10' 'buy 200 ACME 25.00' 'buy 50 GLOBX 112.00' 'sell 100 ACME market'
trades BETA01 'sell 250 ACME 24.90' 'sell 100 ACME 25.05' 'sell 50 GLOBX 113.00' 'cancel 2 60'
operator phase continuous

# Orders of every kind, some refused.
trades ALFA01 'buy 100 ACME 24.95' 'buy 500 ACME 24.90 show=100' 'buy 40 ACME 24.96 hidden' \
    'buy 70 ACME 24.80 for=1' 'buy 10 ACME 24.97 post' 'short 100 GLOBX 113.50' 'buy 5 HANBIT 71500' \
    'buy 9000 ACME 24.00' 'buy 10 ACME 24.005' 'buy 10 NOSUCH 1.00' 'buy 7 GLOBX 112.00' 'buy 10 ACME 40.00'
older first B 30 ACME 249400 second S 20 ACME 252000 second S 20 ACME 252000 third B 10 GLOBX 1125000
trades BETA01 'sell 150 ACME 24.95' 'sell 300 ACME 24.90 ioc' 'sell 900 ACME 24.90 fok' 'sell 60 ACME 24.90 min=50' \
    'sell 30 ACME market' 'sell 3 HANBIT 71500' 'sell 20 ACME 25.30' 'sell 20 ACME 25.30' 'buy 20 ACME 25.30' \
    'short 10 ACME 25.00' 'sell 10 ACME 24.80 post' 'replace 7 80 25.25' 'modify 7 sell 10' 'query'
trades ALFA01 'replace 6 400 24.91' 'cancel 5 20' 'cancel 99' 'replace 99 10 25.00' 'buy 40 ACME 25.30'
match=$(sed -n 's/.*"match_number":\([0-9]*\).*/\1/p' told | tail -1)
first=$(sed -n 's/.*"match_number":\([0-9]*\).*/\1/p' told | head -1)
operator correct --config node.toml --yes --match "$match" --price 25.20
operator bust --config node.toml --yes --match "$first" --reason erroneous

# Two brokers at once, who trade whatever comes.
mapfile -t orders < <(any_orders 1 130 19)
(trades ALFA01 "${orders[@]}") & trader=$!
mapfile -t orders < <(any_orders 2 130 15)
RIALTO_SECRET=$(secret BETA01) "$rialto" client $way --user BETA01 --wait-ms 40 "${orders[@]}" >/dev/null || true
wait $trader
trades BETA01 cancel-all
trades ALFA01 'cancel-all ACME'

# A port whose orders go with its session, and a price band that pauses trading.
trades ALFA02 'buy 10 ACME 24.00' 'sell 10 ACME 27.00'
trades BETA01 'sell 30 ACME 26.00' 'sell 30 ACME 26.90'
trades ALFA01 'buy 60 ACME 27.00' 'buy 10 ACME 25.50'
sleep 0.2

# A halt, and the auction behind it.
operator halt --symbol ACME --reason T1
trades ALFA01 'buy 10 ACME 25.00' 'cancel 125'
operator resume --symbol ACME --auction-ms 800
trades BETA01 'sell 45 ACME 25.00' 'buy 15 ACME 25.60'
sleep 0.5

# A process that is killed, and one that goes on.
kill -9 $node; wait $node || true
start
trades BETA01 'sell 10 GLOBX 112.00' 'disable' 'sell 10 GLOBX 112.00' 'enable' 'sell 10 GLOBX 114.00'
trades ALFA01 'cancel-all ACME' 'buy 20 GLOBX 111.00' 'cancel-all'

# The market changes: an instrument with a schedule, a port, a band, a fee and a limit.
sed -e 's/^band_bps = 500/band_bps = 900/' -e 's/^taker_bp.*/taker_bp = "0.35"/' \
    -e 's/^open_orders_max = 40/open_orders_max = 50/' "$here/market.toml" >changed.toml
cat >>changed.toml <<T
[[instrument]]
symbol = "INITECH"
currency = "USD"
tick_size = "0.01"
reference_price = "7.15"
market_category = "Z"
[[schedule]]
group = "Z"
opening_auction = "$(date -u -d '+3 seconds' +%T)"
open = "$(date -u -d '+4 seconds' +%T)"
close = "47:59:59"
[[port]]
name = "BETA02"
firm = "BETA"
kind = "order_entry"
disconnect = "keep"
default_account = 2001
T
operator apply --config node.toml --market changed.toml --new-secrets new-secrets
trades BETA02 'buy 100 INITECH 7.10' 'buy 100 ACME 24.50'
trades ALFA01 'sell 30 ACME 24.50' 'buy 10 ACME 24.40'
if "$rialto" market dividend --help >/dev/null 2>&1; then
    trades ALFA02 'buy 20 GLOBX 105.00 gtc' 'sell 7 ACME 24.00 stop=24.10 gtc' 'sell 1 ACME 24.40 stop=24.40 gtc'
    operator rename INITECH INIT --date "$(date -u -d '+30 days' +%F)" --config node.toml
fi
operator phase closing-auction
trades ALFA01 'sell 40 ACME 24.40'
operator phase closed
operator day-end
"$rialto" archive eod archive --logs logs

# The next day is open when the node stops, and orders rest in its books.
operator day-start
trades ALFA01 'buy 100 ACME 24.50' 'buy 200 ACME 24.40 show=50' 'buy 30 ACME 24.45 hidden' 'sell 50 GLOBX 113.00'
older next B 25 ACME 243000
trades BETA01 'sell 120 ACME 24.40' 'sell 70 ACME 25.00' 'buy 10 GLOBX 113.00'
middle=$("$rialto" log verify logs/commands | sed -n 's/.* frames, \([0-9]*\) records.*/\1/p')
way="--connect 127.0.0.1:9003 --protocol ufo"
trades BETA02 'sell 10 ACME 24.90' 'buy 10 INITECH 7.00' 'replace 1 15 24.95'
kill $node; wait $node

"$rialto" log replay logs/commands --snapshot snapshots --to $((middle / 2))
"$rialto" log replay logs/commands --snapshot snapshots --to "$middle"

# Of the segments what is not blank: the first of each log is the only one that holds anything.
mkdir "$out/commands" "$out/events"
for log in commands events; do
    end=$("$rialto" log verify logs/$log | sed -n 's/.*up to position //p')
    [ "$end" -lt 1048576 ]
    head -c "$end" logs/$log/00000000.seg >"$out/$log/00000000.seg"
done
cp -r snapshots archive "$out"
cp control/control control/cluster.key "$out"
cat secrets new-secrets >"$out/secrets"
chmod -R u+w "$out"
du -sb "$out"
