#!/bin/sh
# Sends a server what its OpenAPI document allows and what it does not, and judges the answers.
#
# usage: run.sh URL KEY SECRET
#
# The server must take orders for the key's account, and be started with --rate 0.
# `hwconfig/setup.sh test` installs schemathesis. The seed is fixed: a failure comes again.
set -eu

[ $# -eq 3 ] || { echo "usage: run.sh URL KEY SECRET" >&2; exit 64; }
cd "$(dirname "$0")"
KEY=$2 SECRET=$3 SCHEMATHESIS_HOOKS=hooks PYTHONPATH=. PYTHONDONTWRITEBYTECODE=1 \
    exec timeout 300 ../../../../../.python/bin/schemathesis run "$1/openapi.json" \
    --seed 1 --max-examples "${EXAMPLES:-10}" --generation-database none --no-color
