#!/usr/bin/env bash
# Prints the commit of a release, such as 0.1.4, from the table in the manual.
set -euo pipefail
page=docs/reference/compatibility.md
cd "$(dirname "$0")/../.."

awk -v wanted="$1" '/^\| [0-9.]+ \| [0-9a-f]+ \|/ && $2 == wanted { print $4 }' $page |
    grep . || { echo "there is no release $1: see $page" >&2 && exit 2; }
