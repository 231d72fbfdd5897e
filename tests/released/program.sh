#!/usr/bin/env bash
# Prints the path of a release's program `rialto`, which is built at the first call.
# usage: program.sh [RELEASE]     by default the last one without identities and multicast groups
set -euo pipefail
cd "$(dirname "$0")/../.."

RELEASE=${1:-86137802}
tree=$(realpath -m "${CARGO_TARGET_DIR:-target}/released/$RELEASE-program")
if [[ ! -x $tree/rialto ]]; then
    mkdir -p "$tree/source"
    git archive "$RELEASE" | tar -x -C "$tree/source"
    more=()
    [[ $RELEASE == 86137802 ]] || more=(--workspace --features aeron --bin rialto-venue)
    (cd "$tree/source" && CARGO_TARGET_DIR=$tree/target cargo build --locked --bin rialto "${more[@]}") >&2
    [[ $RELEASE == 86137802 ]] || mv "$tree/target/debug/rialto-venue" "$tree"
    mv "$tree/target/debug/rialto" "$tree/rialto"
    rm -rf "$tree/source" "$tree/target"
fi
echo "$tree/rialto"
