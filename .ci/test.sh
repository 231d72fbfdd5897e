#!/usr/bin/env bash
# `make test`: the exchange itself, with no more tools than `make run` needs.
# shellcheck source=.ci/steps.sh
source "$(dirname "$0")/steps.sh"

# The workspace less the libraries around the core. Unlike a list of the core's packages, this gives
# dependencies the features that they have in `make test-all`, which then reuses them.
CORE=(--workspace --locked)
CORE+=(--exclude=rialto-{admin,broker,cli,console,day-archive,desk,harness,replay,reports,sandbox,top})

output=${CARGO_TARGET_DIR:-target}/test-output.txt
passed=0

# run ARGUMENT...: `cargo test`, which fails here if it finds no test. One runs at a time:
# they share a process, and the child of one would briefly inherit the file locks of another.
run() {
    local count
    cargo test --quiet --no-fail-fast "${CORE[@]}" "$@" \
        --test-threads 1 --skip long:: --skip process::child | tee "$output"
    count=$(awk '/^test result: ok/ { sum += $4 } END { print sum + 0 }' "$output")
    ((count > 0)) || { echo "no test matches: $*" >&2 && return 1; }
    passed=$((passed + count))
}

step "set-up" hwconfig/setup.sh lab
step "build" cargo test "${CORE[@]}" --no-run --lib --test event_store --test dpdk
step "core crates, with goldens, oracle and simulator" run --lib --
step "logs under damage and killed writers" run --test event_store --
step "a trade over DPDK" run --test dpdk -- node::hosts_trade_over_two_queues_of_af_packet
step "failovers over DPDK" run --test dpdk -- drill::over_dpdk_a_failed_leader_is_replaced

trap - EXIT
print_times
cat <<END

$passed tests passed.
\`make test-all\` adds the linters and the other tests: nodes and venues, Aeron,
FIX, REST, the web page and reports. It installs Chromium, PostgreSQL, QuickFIX
and more.
END
