#!/usr/bin/env bash
# Prints the path of a release's program `rialto`, which is built at the first call.
# usage: program.sh [RELEASE]     by default the last one
set -euo pipefail
cd "$(dirname "$(realpath "$0")")/../.."

RELEASE=${1:-0.2.0}
commit=$(tests/released/commit.sh "$RELEASE")
tree=$(realpath -m "${CARGO_TARGET_DIR:-target}/released/$commit-program")
programs=(rialto-{reporter,api,desk,fix,metrics,archive,venue} rialto)
# Several tests may ask at once.
mkdir -p "$tree"
exec {lock}<"$tree"
flock "$lock"
if [[ ! -x $tree/rialto || ! -x $tree/${programs[0]} ]]; then
    mkdir -p "$tree/source"
    git archive "$commit" | tar -x -C "$tree/source"
    export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
    (cd "$tree/source" && CARGO_TARGET_DIR=$tree/target cargo build --locked "${programs[@]/#/--bin=}" --workspace --features aeron) >&2
    mv "${programs[@]/#/$tree/target/debug/}" "$tree"
    rm -rf "$tree/source" "$tree/target"
fi
echo "$tree/rialto"
