#!/usr/bin/env bash
# `make test-all`: what a change must pass besides `make test`, which has run before.
# shellcheck source=.ci/steps.sh
source "$(dirname "$0")/steps.sh"

# `make test` has run these. The crates that Aeron changes run again with it.
DONE='kind(lib) & package(/^rialto-(protocol|runtime|event-store|engine|gateway|sequencer|lab|local|workloads)$/)'
DONE+=' | binary(=event_store)'

# Otherwise the set-up in the background would fail only after the build.
hwconfig/setup.sh test preflight
step "set-up of the tools" hwconfig/setup.sh check aeron lab
# It waits for downloads and compiles QuickFIX on one core, so it runs beside the compiler.
hwconfig/setup.sh test &
third_parties=$!
trap 'jobs -pr | xargs -r kill; print_times' EXIT

lint
step "build" cargo nextest run "${ALL[@]}" --no-run
step "set-up of third-party programs" wait "$third_parties"
step "types of the ccxt example" ty check --python .python examples/ccxt
step "examples in the documentation" cargo test "${ALL[@]}" --doc --quiet
step "public surface" tests/surface/check.py

# The tests often wait, and clippy gets the CPU time that they leave. It holds cargo's lock, so
# nextest takes the test programs from a list.
programs=${CARGO_TARGET_DIR:-target}/test-programs.json
cargo nextest list "${ALL[@]}" --list-type binaries-only --message-format json >"$programs"
chrt --idle 0 cargo clippy --quiet "${ALL[@]}" --all-targets -- -D warnings &
clippy=$!
step "tests" cargo nextest run --binaries-metadata "$programs" --filterset "not ($DONE)"
step "clippy, begun beside the tests" wait "$clippy"
