#!/usr/bin/env bash
# `make test`: everything that a change must pass.
# shellcheck source=.ci/steps.sh
source "$(dirname "$0")/steps.sh"

# A rare input takes minutes, so new ones are for `make test-long`.
export PROPTEST_RNG_SEED=1

# Otherwise the set-up in the background would fail only after the build.
hwconfig/setup.sh test preflight
step "set-up of the tools" hwconfig/setup.sh check aeron lab
# It waits for downloads and compiles QuickFIX on one core, so it runs beside the compiler.
hwconfig/setup.sh test &
third_parties=$!
trap 'kill "$third_parties" 2>/dev/null || true; print_times' EXIT

lint
step "build" cargo nextest run "${ALL[@]}" --no-run
step "set-up of third-party programs" wait "$third_parties"
trap print_times EXIT
step "types of the ccxt example" ty check --python .python examples/ccxt
step "examples in the documentation" cargo test "${ALL[@]}" --doc --quiet
step "public surface" tests/surface/check.py
step "tests" cargo nextest run "${ALL[@]}"
