#!/usr/bin/env bash
# `make test-long`: the checks that take too long for every change. Arguments name the parts to run;
# the default is all of them.
# shellcheck source=.ci/steps.sh
source "$(dirname "$0")/steps.sh"

PARTS=(features rustdoc tests dpdk-aeron disks alerts heavy seeds fuzz install package guests)
PARTS+=(dist instructions dependencies advisories)

# Only the part `dist` trains the node.
export PGO=no
export RIALTO_SEED=${RIALTO_SEED:-$((RANDOM << 15 | RANDOM))}
export PROPTEST_RNG_SEED=$RIALTO_SEED
echo "RIALTO_SEED=$RIALTO_SEED"

# The tests that make their inputs from RIALTO_SEED, which is always the same in the other tiers.
SEEDED='binary(=fuzz) | binary(=event_store) | package(=rialto-net) | package(=rialto-lab)'
SEEDED+=' | package(=rialto-local) | package(=rialto-workloads)'
SEEDED+=' | package(=rialto-harness) | test(/^(lived_in|orders::ends|fairness|regulators)::/)'
SEEDED+=' | test(/^(pruned|supervision|live_strategies|recorded_trades)::/)'
SEEDED+=' | binary(=node) & test(/::(lossy|tcp|bad_input|one_bad_file|recovery|upgrade)::/)'
# Those that get their inputs from proptest.
PROPERTIES='package(=rialto-engine) | package(=rialto-protocol) | package(=rialto-gateway)'
# The tests of venues with several hosts.
CLUSTERS='package(=rialto-venue) & kind(test) - test(/^(namespaces|released|confinement|reload|safeguards)::/)'
# One binds the card's address in the kernel, and one compares files that name each host's card.
CLUSTERS+=' - test(another_program_answers_at_its_address) - test(a_wiped_founder_joins)'
CLUSTERS+=' | binary(=fix) & test(/^(outages::failover|night)::/) | binary(=desk) & test(/^cluster::/)'

# check_disks FILE_SYSTEM THREADS DURABILITY CUTS FAULTS: one run of the checker, with CUTS power
# cuts before these faults. Two of three cuts hit all hosts, and each loses all or some of the writes
# that a disk has not flushed. A run that fails stays in target/disks.
check_disks() {
    local cuts=(blackout-all blackout-one blackout-all) faults='' at
    for ((at = 0; at < $4; at++)); do faults+=${cuts[at % 3]},; done
    echo "-- $*"
    rm -rf target/disks
    target/debug/rialto-checker target/disks --file-system "$1" --threads "$2" --durability "$3" \
        --faults "$faults$5" --seed "$((RIALTO_SEED + runs++))" \
        --brokers 1 --rate 50 --day-seconds 5 --election-ms 2000
    rm -r target/disks
}

# check_alerts OPTION...: the shipped alerts in Prometheus. A failed run stays in target/alerts.
check_alerts() {
    rm -rf target/alerts
    target/debug/rialto-checker target/alerts --alerts hwconfig/prometheus/alerts.yml \
        --seed "$RIALTO_SEED" --day-seconds 600 --election-ms 2000 "$@"
    rm -r target/alerts
}

# The production build must compute what every other build does, and survive the loss of its leader.
check_dist() {
    local rialto=target/dist/rialto logs
    PGO=yes hwconfig/dist.sh
    "$rialto" --version | grep -x 'production build: Aeron, LTO, PGO'
    for logs in tests/released/format-*; do
        "$rialto" log replay "$logs/commands" --events "$logs/events" | grep ': equal$'
    done
    rm -rf target/cluster
    "$rialto" cluster drill --backend dpdk --cluster-backend dpdk --transport aeron --aeron-feed \
        --election-ms auto --kills 3 --dir target/cluster
}

part() {
    case $1 in
        features) cargo clippy --workspace --no-default-features --locked --all-targets -- -D warnings ;;
        rustdoc) RUSTDOCFLAGS="-D warnings" cargo doc "${ALL[@]}" --no-deps ;;
        tests)
            # Before the tests, so that the compiler does not starve them.
            tests/released/program.sh
            cargo nextest run "${ALL[@]}" --profile long --filterset 'test(long::)'
            ;;
        dpdk-aeron)
            RIALTO_DPDK_AERON=1 cargo nextest run "${ALL[@]}" --profile long --filterset "$CLUSTERS" \
                --config "target.'cfg(unix)'.runner = '$PWD/hwconfig/lab.sh'"
            ;;
        disks)
            cargo test "${ALL[@]}" --no-run --quiet
            local runs=0
            check_disks ext4 1 disk 11 hang-leader-disk
            check_disks xfs 4 disk 11 hang-leader-disk,slow-all-disks
            check_disks ext4 4 disk 11 hang-follower-disk,fill-disk
            check_disks xfs 1 disk 11 slow-one-disk,fill-disk
            check_disks ext4 4 memory 3 hang-leader-disk
            check_disks xfs 1 memory 3 hang-follower-disk
            target/debug/rialto-checker target/disks --seed "$RIALTO_SEED" --election-ms 2000 \
                --faults "$(printf 'flip-bit,zero-block,flip-bit,zero-block,old-image,%.0s' {1..10})night"
            rm -r target/disks
            ;;
        alerts)
            cargo test "${ALL[@]}" --no-run --quiet
            # The bursts come last, because a restarted or restored host would read them again.
            # With logs in memory, a disk can be filled and a power cut loses the quorum.
            check_alerts --durability memory \
                --faults destroy-leader,outage,power-cut,restore,pause-leader,lose-quorum \
                --faults cut-hosts,cut-brokers,dead-port,fill-disk,wrong-clock,clock-forward,clock-back \
                --faults pause-companion,slow-line,slow-fix,slow-api,slow-reporter
            check_alerts --file-system xfs \
                --faults hang-leader-disk,hang-follower-disk,slow-one-disk,slow-all-disks
            ;;
        seeds)
            PROPTEST_CASES=${PROPTEST_CASES:-1000} cargo nextest run "${ALL[@]}" --profile long \
                --filterset "($SEEDED | $PROPERTIES) - test(long::)"
            ;;
        # Not among PARTS: the host must have reserved them, and no test changes the host.
        hugepages)
            cargo nextest run "${ALL[@]}" --features test-hugepages --test dpdk huge
            ;;
        fuzz) tests/fuzz/guided.sh ;;
        heavy)
            rm -rf target/heavy
            cargo build --release --locked --workspace --bins
            target/release/rialto-checker target/heavy --heavy-member
            rm -r target/heavy
            ;;
        dist) check_dist ;;
        instructions)
            # The test's own crate instantiates the gateway, as the node's crate does for the node.
            cargo nextest run "${ALL[@]}" --release --config profile.release.package.rialto.opt-level=3 \
                --test pipeline --no-capture instructions::
            ;;
        install) tests/install.sh ;;
        package) PROFILE=dev hwconfig/deb.sh ;;
        guests)
            rm -f target/debian/rialto_*.deb
            TRY=no hwconfig/deb.sh
            hwconfig/lab.sh python3 -B tests/guests/scenarios.py target/debian/rialto_*.deb
            ;;
        dependencies) cargo deny --workspace --all-features --locked check bans licenses sources ;;
        advisories) cargo deny --workspace --all-features --locked check advisories ;;
        *) echo "there is no part $1; the parts are: ${PARTS[*]}" >&2 && return 2 ;;
    esac
}

step "set-up" hwconfig/setup.sh long deb lab
[[ $# -gt 0 ]] || set -- "${PARTS[@]}"
for name in "$@"; do
    step "$name" part "$name"
done
