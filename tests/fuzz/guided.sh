#!/usr/bin/env bash
# Coverage-guided fuzzing with libFuzzer: each target that is named, or all, for FUZZ_SECONDS.
# Inputs that reach new code stay in target/fuzz/corpus for the next run; one that fails is written to
# target/fuzz/findings, and belongs in tests/corpus once the fault is fixed.
set -euo pipefail
cd "$(dirname "$0")/../.."

work=${CARGO_TARGET_DIR:-target}/fuzz
host=$(rustc --print host-tuple)
coverage=(level=4 inline-8bit-counters pc-table trace-compares)

# With --target, build scripts and macros are not instrumented.
RUSTFLAGS="--cfg fuzzing -Cpasses=sancov-module ${coverage[*]/#/-Cllvm-args=-sanitizer-coverage-}" \
    cargo build --locked --example fuzz --no-default-features --target "$host" --target-dir "$work"

[[ $# -gt 0 ]] || set -- tests/corpus/*
for target in "${@##*/}"; do
    mkdir -p "$work/corpus/$target" "$work/findings"
    log=$work/$target.log
    if ! RIALTO_FUZZ=$target "$work/$host/debug/examples/fuzz" -max_len=16384 -timeout=60 \
        -seed="${RIALTO_SEED:-0}" -max_total_time="${FUZZ_SECONDS:-60}" \
        -artifact_prefix="$work/findings/$target-" "$work/corpus/$target" "tests/corpus/$target" 2>"$log"; then
        tail -n 60 "$log"
        exit 1
    fi
    echo "$target: $(grep DONE "$log")"
done
