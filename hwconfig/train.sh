#!/usr/bin/env bash
# Lets a node that counts its branches do what nodes do, for the profile of hwconfig/dist.sh. Code
# that does not run here is optimised for size. The markets are none that a benchmark uses, which
# would otherwise measure what the node was optimised for.
#
# usage: train.sh RIALTO RIALTO_BENCH DIRECTORY
#
# DIRECTORY is made for the logs, must be on a disk, and is removed unless a run fails.
set -euo pipefail
rialto=$1 bench=$2 dir=$3

# run NAME COMMAND...: shows the command's output only if it fails.
run() {
    echo "training: $1" >&2
    "${@:2}" >"$dir/output.txt" 2>&1 </dev/null || { tail -n 20 "$dir/output.txt" >&2 && exit 1; }
}

# shellcheck disable=SC2046 # The flags are several words.
drivers=$(cc $(pkg-config --cflags libdpdk) -E -P - <<<RTE_EAL_PMD_PATH | tail -n 1 | tr -d '"')

# has_driver BACKEND: Red Hat's DPDK, for one, lacks net_memif and net_af_packet.
has_driver() {
    local driver=net_${1/dpdk/af_packet}
    [[ $1 == kernel ]] || compgen -G "$drivers/librte_$driver.so*" >/dev/null ||
        { echo "training: skips a run, because this DPDK has no driver $driver" >&2 && return 1; }
}

# lone BACKEND RATE OPTION...
lone() {
    has_driver "$1" || return 0
    run "a lone node, $1, $2 orders a second ${*:3}" "$rialto" demo --backend "$1" --rate "$2" \
        --duration 4 --brokers 5 --symbols 37 --seed 60221 --dir "$dir/demo" "${@:3}"
}

# cluster BACKEND TRANSPORT RATE DURABILITY: the rate is that of each of three brokers.
cluster() {
    has_driver "$1" || return 0
    run "a cluster, $1, $2, $(($3 * 3)) orders a second, $4" "$rialto" cluster drill --backend "$1" \
        --cluster-backend "$1" --transport "$2" --brokers 3 --rate "$3" --election-ms auto \
        --kills 0 --pauses 4 --partitions 0 --unplugs 0 --durability "$4" --dir "$dir/cluster"
}

rm -rf "$dir"
mkdir -p "$dir"

# Deep books, many accounts and all common kinds of orders, and the work of a restart.
run "a day's logs" "$bench" training "$dir/day"
run "their replay" "$rialto" log replay "$dir/day/commands"
run "a snapshot" "$rialto" log replay "$dir/day/commands" --snapshot "$dir/snapshots" --to 1000000
run "a start from it" "$rialto" log replay "$dir/day/commands" --snapshot "$dir/snapshots"

# At the low rates orders come singly, and at the high rates in bursts. A gateway that also echoes,
# as in the benchmarks, is compiled separately and so needs counts of its own.
for echo in '' --bench-echo; do
    lone memif 30000 --on-disk $echo
    lone memif 150000 --on-disk $echo
    lone dpdk 12000 --on-disk $echo
    lone kernel 30000 --on-disk $echo
    # Without that option the demo has durability "memory".
    lone memif 30000 $echo
    lone memif 150000 $echo
    # Of the virtual devices only the tap offloads checksums, as cards do.
    if [[ -w /dev/net/tun ]]; then
        lone tap 20000 --on-disk $echo
    else
        echo "training: no checksum offload, because /dev/net/tun is missing or not writable" >&2
    fi
done
cluster dpdk aeron 700 disk
cluster dpdk aeron 5000 disk
cluster dpdk aeron 5000 memory
cluster dpdk udp-multicast 2000 disk
cluster kernel aeron 2000 disk
cluster kernel udp 700 disk
cluster kernel udp 8000 disk
cluster kernel udp 2000 memory

rm -r "$dir"
