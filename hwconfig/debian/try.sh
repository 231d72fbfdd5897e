#!/bin/sh
# Installs a Debian package in a tree of its own, trades with it there, and removes it. No part of the
# machine changes: dpkg has a database in the tree, and the package's scripts get DPKG_ROOT.
# usage: try.sh PACKAGE
set -eu

# A broker buys what another one sells. Uses fixed addresses, so it runs in the private network of
# lab.sh.
trade() {
    cd "$1"
    rialto=$1/usr/bin/rialto
    examples=$1/usr/share/doc/rialto/examples
    printf '[recovery]\nrequests = "127.0.0.1:9101"\naeron.group = "239.9.9.11:9100"\n' >settings.toml
    "$rialto" init --market "$examples/market-small.toml" --settings settings.toml --directory venue
    "$rialto" run --config venue/node.toml >ready 2>log &
    node=$!
    trap 'kill "$node" 2>/dev/null || true; wait "$node" || true' EXIT
    until [ -s ready ]; do
        kill -0 "$node" || { cat log >&2; exit 1; }
        sleep 0.1
    done
    client() { "$rialto" client --connect 127.0.0.1:9001 --secrets venue/secrets.txt --user "$@"; }
    client BETA01 sell 100 ACME 25.00
    client ALFA01 buy 100 ACME 25.00 >bought
    cat bought
    grep -q executed bought
    "$rialto" feed --aeron 239.9.9.11:9100 --recover 127.0.0.1:9101 >feed &
    feed=$!
    until grep executed feed; do kill -0 "$feed"; sleep 0.1; done
    kill "$feed"
    wait "$feed"
    # The node runs the programs that check the host, store its trades and serve its page.
    until grep -q 'host checked' log; do sleep 0.1; done
    database=venue/reporter/report.db
    until "$rialto" report trades --database $database 2>/dev/null | grep ACME; do sleep 0.1; done
    until grep 'ready http://127.0.0.1:8080' log; do sleep 0.1; done
}

if [ "$1" = trade ]; then
    trade "$2"
    exit
fi

say() { echo "try: $*" >&2; }

package=$1
# A node refuses a control file in memory, where /tmp may be.
root=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/var/lib/dpkg/info" "$root/var/lib/dpkg/updates" "$root/etc"
touch "$root/var/lib/dpkg/status"
tree_dpkg() {
    dpkg --root="$root" --force-script-chrootless --force-depends --force-not-root --log=/dev/null "$@"
}
# The tree has none of the packages that this one needs, which dpkg says at length.
tree_dpkg --install "$package" 2>"$root/said" || { cat "$root/said" >&2; exit 1; }
grep -q '^rialto:' "$root/etc/passwd"
for program in rialto rialto-api rialto-archive rialto-bench rialto-desk rialto-fix rialto-hw \
    rialto-metrics rialto-reporter rialto-top rialto-venue; do
    "$root/usr/bin/$program" --version
    test -s "$root/usr/share/bash-completion/completions/$program"
done
# Without dpkg-shlibdeps, cargo-deb only warns, and leaves these dependencies out.
depends=$(dpkg-deb --field "$package" Depends | tr -s ', ' '\n')
libraries=$(objdump --private-headers "$root"/usr/bin/* | awk '$1 == "NEEDED" { print $2 }' | sort -u)
test -n "$libraries"
for library in $libraries; do
    # cargo-deb omits this one on purpose, and libc6 depends on it.
    [ "$library" != libgcc_s.so.1 ] || continue
    dpkg-query --search "*/$library" | cut -d: -f1 | grep -qxF "$depends" ||
        { say "the package does not depend on that of $library: install dpkg-dev"; exit 1; }
done
test -s "$root/usr/share/man/man1/rialto-hw-check.1.gz"
# The commands of the services, with --help: they do nothing. A shell may prepare their environment.
commands=$(sed -n 's/^ExecSt[a-z]*=//p' "$root"/usr/lib/systemd/system/rialto*.service)
printf '%s\n' "$commands" | sed "s|^/bin/sh -c '.* exec \(.*\)'\$|\1|" | while read -r command; do
    # shellcheck disable=SC2086 # its words
    "$root/usr/bin/"${command% \$OPTIONS} --help >/dev/null || { say "not valid: $command"; exit 1; }
done
timeout 120 "$(dirname "$0")/../lab.sh" sh "$0" trade "$root"
tree_dpkg --remove rialto
left=$(find "$root" -path "$root/usr/*" -type f)
[ -z "$left" ] || { say "left after the removal: $left"; exit 1; }
say "installed, used and removed"
