# shellcheck shell=bash
# What the tiers of tests share. Sourced by them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# The same packages and features wherever Aeron is built, so that the tiers share what they compile.
# shellcheck disable=SC2034 # used by the tiers
ALL=(--workspace --features aeron --locked)

# A rare input takes minutes, so new ones are for `make test-long`.
export PROPTEST_RNG_SEED=1

times=()

# CPU seconds of the script's child processes that have ended.
cpu_seconds() {
    awk -v hertz="$(getconf CLK_TCK)" '{ print int(($16 + $17) / hertz) }' "/proc/$$/stat"
}

# step NAME COMMAND...: runs the command and notes how long it took.
step() {
    local name=$1 start=$SECONDS cpu
    cpu=$(cpu_seconds)
    shift
    echo "== $name"
    # Stays if the command fails, which ends the script.
    times+=("FAILED  $name")
    "$@"
    times[-1]=$(printf '%4d s %5d s of CPU  %s' $((SECONDS - start)) $(($(cpu_seconds) - cpu)) "$name")
}

print_times() {
    printf '%s\n' "${times[@]}" "$(printf '%4d s %5d s of CPU  in all' "$SECONDS" "$(cpu_seconds)")"
}
trap print_times EXIT

# Scripts that are older than their linters.
UNLINTED=(
    ':!hwconfig/'{deb.sh,lab.sh,setup.sh,debian/boot.sh,debian/try.sh}
    ':!src/services/api/tests/'{schemathesis/hooks.py,schemathesis/run.sh}
    ':!src/services/fix/tests/quickfix/day.py'
    ':!src/services/hw/tests/fixtures'
    ':!tests/parties/nasdaq_protocols/'{broker.py,subscriber.py}
    ':!tests/released/make.sh'
)

lint_scripts() {
    local list=(git ls-files -z --cached --others --exclude-standard --)
    "${list[@]}" .ci/run '*.sh' "${UNLINTED[@]}" | xargs -0 shellcheck --external-sources
    "${list[@]}" '*.py' "${UNLINTED[@]}" | xargs -0 -r ruff check --no-cache --line-length 100
    "${list[@]}" '*.py' "${UNLINTED[@]}" | xargs -0 -r ruff format --no-cache --line-length 100 --check
    ty check --python-version 3.10 --extra-search-path src/client/python \
        src/client/python examples/market_maker.py benches/python
}

lint() {
    step "format" cargo fmt --all --check
    step "lints of scripts" lint_scripts
}
