#!/usr/bin/env bash
# `make test`: the exchange itself, with no more tools than `make run` needs.
# shellcheck source=.ci/steps.sh
source "$(dirname "$0")/steps.sh"

# The workspace less the libraries around the core. Unlike a list of the core's packages, this gives
# dependencies the features that they have in `make test-all`, which then reuses them.
CORE=(--workspace --locked)
CORE+=(--exclude=rialto-{admin,broker,cli,console,day-archive,desk,harness,replay,reports,sandbox,top})

outputs=${CARGO_TARGET_DIR:-target}/test-output
rm -rf "$outputs"
mkdir -p "$outputs"

# count_passed FILE...: the number of tests that have passed in these outputs.
count_passed() {
    awk '/^test result: ok/ { sum += $4 } END { print sum + 0 }' "$@"
}

# run NAME ARGUMENT...: `cargo test`, which fails here if it finds no test. One test runs at a time:
# they share a process, and the child of one would briefly inherit the file locks of another.
run() {
    local output=$outputs/$1
    shift
    cargo test --quiet --no-fail-fast "${CORE[@]}" "$@" \
        --test-threads 1 --skip long:: --skip process::child | tee "$output" || return
    (($(count_passed "$output") > 0)) || { echo "no test matches: $*" >&2 && return 1; }
}

# Two halves of about the same length run side by side. The second one's output follows the first's.
run_core() {
    local status=0 second pipe
    exec {pipe}< <(run simulator --lib -- sim:: 2>&1 && run logs --test event_store -- 2>&1)
    second=$!
    run crates --lib -- --skip sim:: || status=$?
    cat <&"$pipe"
    wait "$second" || status=$?
    return "$status"
}

step "set-up" hwconfig/setup.sh lab
step "build" cargo test "${CORE[@]}" --no-run --lib --test event_store --test dpdk
step "core crates, with goldens, oracle, simulator and damaged logs" run_core
step "a trade over DPDK" run trade --test dpdk -- node::hosts_trade_over_two_queues_of_af_packet
step "failovers over DPDK" run failovers --test dpdk -- drill::over_dpdk_a_failed_leader_is_replaced

trap - EXIT
print_times
cat <<END

$(count_passed "$outputs"/*) tests passed.
\`make test-all\` adds the linters and the other tests: nodes and venues, Aeron,
FIX, REST, the web page and reports. It installs Chromium, PostgreSQL, QuickFIX
and more.
END
