#!/usr/bin/env bash
# Installs the last commit by `make install`, and by `cargo install --git`, which builds each package
# alone. Each then runs the demo, and a DPDK venue with all companions, outside the checkout.
set -euo pipefail
checkout=$(realpath "$(dirname "$0")/..")

# Repeats a command until it succeeds, for at most some minutes.
eventually() {
    for _ in {1..120}; do
        "$@" >last.txt 2>&1 && return
        sleep 1
    done
    cat last.txt node.log >&2
    echo "install: this did not succeed: $*" >&2
    return 1
}

says() { "${@:2}" | grep -F -- "$1"; }
broker() { ip netns exec brokers "$@"; }
order() { broker rialto client --connect 10.9.0.1:9001 --secrets venue/secrets.txt --user "$@"; }

# In the namespaces of hwconfig/lab.sh, whose end stops the node.
if [[ ${1:-} == venue ]]; then
    rialto init --market market-small.toml --directory venue --hosts 10.9.1.1 \
        --dpdk net_af_packet0,iface=rialto0@10.9.0.1/24
    export RIALTO_CONFIG=$PWD/venue/node.toml
    rialto config check
    rialto run >node.log 2>&1 &
    eventually rialto doctor
    says accepted order BETA01 sell 100 ACME 25.00 gtc
    says executed order ALFA01 buy 40 ACME 25.00
    eventually says 25.00 curl -sf 'http://10.9.1.1:8080/v1/marketdata/orderBook/L2?symbol=ACME'
    eventually says 'rialto_fix_up 1' curl -sf http://127.0.0.1:9464/metrics
    eventually says ACME rialto report trades --database venue/reporter/report.db
    eventually curl -s http://127.0.0.1:8090/v1/actions
    rialto market day-end
    eventually says verified: rialto archive verify venue/archive
    rialto backup backup
    if grep 'is started again' node.log; then exit 1; fi
    exit
fi

root=$checkout/target/install
packages=(rialto{,-api,-archive,-bench,-checker,-desk,-fix,-hw,-reporter,-top,-venue})
# Optimisation would double the time, and changes no feature.
mapfile -t unoptimised < <(sed -n 's/^\(rialto.*opt-level\) = 1$/--config=profile.dev.package.\1=0/p' "$checkout/Cargo.toml")
scratch=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0 cargo install --locked --debug "${unoptimised[@]}" \
    --root "$root" --target-dir "$root/build" --git "file://$checkout" "${packages[@]}"
git clone "$checkout" rialto
CARGO_TARGET_DIR=$root/build make -C rialto install PGO=no PREFIX="$scratch/made"
diff <(ls "$root/bin") <(ls made/bin)

for programs in "$root/bin" "$scratch/made/bin"; do
    cd "$(mktemp -d -p "$scratch")"
    PATH=$programs:$PATH
    if rialto --version | grep 'trial build'; then exit 1; fi
    rialto demo --duration 5 --rate 200 --history 1 --dir demo | tee demo.txt
    grep -F http:// demo.txt
    rialto demo --duration 2 --rate 200 --backend memif --dir demo | grep -F '"books_equal":true'
    cp "$checkout/hwconfig/market-small.toml" .
    "$checkout/hwconfig/lab.sh" "$checkout/tests/install.sh" venue
done
