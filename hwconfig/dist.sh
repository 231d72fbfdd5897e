#!/bin/sh
# Builds `rialto` and `rialto-bench`, optimised for what they do most often: builds them so that they
# count it, lets them trade, and builds them again with the counts. Called by `make dist`.
#
# PROFILE=release builds faster. LLVM_PROFDATA names the program llvm-profdata, which adds the counts up,
# where rustup has none.
set -eu
cd "$(dirname "$0")/.."

PROGRAMS="--package rialto --package rialto-bench --features aeron"
PROFILE=${PROFILE:-dist}
target=${CARGO_TARGET_DIR:-target}
# The programs that count, their logs and their counts. Removed at the end.
training=$PWD/target/training
counts=$PWD/target/dist.profdata

say() { echo "dist: $*" >&2; }
stop() { say "$@"; exit 1; }

compiler=$(rustc --version --verbose)
llvm=$(echo "$compiler" | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
host=$(echo "$compiler" | sed -n 's/^host: //p')
tools=$(rustc --print sysroot)/lib/rustlib/$host/bin

# An older version than the compiler's cannot read the counts.
is_new_enough() {
    version=$("$1" merge --version 2>/dev/null | sed -n 's/.*LLVM version \([0-9]*\).*/\1/p')
    [ "${version:-0}" -ge "$llvm" ]
}

find_profdata() {
    for profdata in "${LLVM_PROFDATA:-}" "$tools/llvm-profdata" "llvm-profdata-$llvm" llvm-profdata; do
        if [ -n "$profdata" ] && is_new_enough "$profdata"; then return 0; fi
    done
    return 1
}

if ! find_profdata && command -v rustup >/dev/null; then
    say "installing rustup's component llvm-tools"
    rustup component add llvm-tools >&2 || true
fi
find_profdata || stop "llvm-profdata of LLVM $llvm is missing: install rustup's component llvm-tools," \
    "or set LLVM_PROFDATA to that program of LLVM $llvm or newer"

# Cargo gives functions the same names in both builds only if packages and profile are the same. With
# --target the options are only for the programs, not for what runs while they are built.
build() {
    # The options are split into words on purpose.
    # shellcheck disable=SC2086
    RUSTFLAGS="$1" cargo build --locked --profile "$PROFILE" $PROGRAMS --target "$host" --target-dir "$2"
}

rm -rf "$training"
say "building the programs that count"
# With counters rustc keeps unused functions. Some of Aeron's binding call a library that is not linked.
build "-Cprofile-generate=$training/counts -Clink-arg=-Wl,--gc-sections" "$training"

# A day that is none of the benches': they would measure what the programs were optimised for.
rialto=$training/$host/$PROFILE/rialto
day=$training/day
say "making a day, replaying it, and trading"
"$rialto" bench training "$day"
"$rialto" log replay "$day/commands" >&2
"$rialto" log replay "$day/commands" --snapshot "$training/snapshots" --to 1000000 >&2
"$rialto" log replay "$day/commands" --snapshot "$training/snapshots" >&2
for backend in dpdk kernel; do
    "$rialto" demo --backend "$backend" --duration 20 --rate 12000 --brokers 5 --symbols 37 \
        --seed 60221 --dir "$training/demo" >&2
done
"$rialto" sim --first 60221 --seeds 2 --seconds 20 >&2
"$profdata" merge --output "$counts" "$training/counts"
rm -rf "$training"

say "building the programs with their counts"
build "-Cprofile-use=$counts" "$target"
say "$target/$host/$PROFILE/rialto and $target/$host/$PROFILE/rialto-bench"
