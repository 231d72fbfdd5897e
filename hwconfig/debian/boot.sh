#!/bin/sh
# Boots a Debian system with systemd in a container, and does with a Debian package what operators
# do: installs it, starts the services, trades, kills the node, reboots, upgrades, removes. Services
# and settings of this machine stay as they are. Takes a few minutes and 1 GB of /var/tmp.
# usage: boot.sh PACKAGE   as root, with Debian's packages debootstrap and systemd-container
set -eu

# Beside rialto-hw, which leaves the settings of a container's host alone.
SERVICES=rialto

say() { echo "boot: $*" >&2; }

[ $# -eq 1 ] || { say "usage: boot.sh PACKAGE"; exit 64; }
package=$1
for need in debootstrap:debootstrap systemd-nspawn:systemd-container; do
    command -v "${need%:*}" >/dev/null && continue
    say "${need%:*} is missing: apt-get install ${need#*:}"
    exit 69
done
directory=$(mktemp -d -p /var/tmp)
root=$directory/root
log=$directory/log
container=

end() {
    # The container shuts down in order, and its supervisor ends with it.
    [ -z "$container" ] || { kill "$container" && wait "$container"; } 2>/dev/null || true
    rm -rf "$directory"
}
trap end EXIT
trap 'exit 1' INT TERM

# Runs a command in the container.
inside() {
    nsenter --target "$init" --all env --ignore-environment PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"
}

# Repeats a command until it succeeds, for a minute.
await() {
    for _ in $(seq 120); do
        "$@" >"$directory/said" 2>&1 && return
        sleep 0.5
    done
    say "still fails after a minute: $*"
    tail -n 20 "$directory/said" "$log" >&2
    inside journalctl --no-pager --lines 50 >&2
    exit 1
}

# Without systemd on this machine, nothing can register the container.
register=
[ -d /run/systemd/system ] || register="--register=no --keep-unit"

boot() {
    # shellcheck disable=SC2086 # two options or none
    systemd-nspawn $register --quiet --private-network --boot --directory="$root" \
        </dev/null >"$log" 2>&1 &
    container=$!
    await is_up
}
is_up() {
    init=$(pgrep --parent "$container" --exact systemd) &&
        [ "$(inside systemctl is-system-running)" = running ]
}

apt() { inside apt-get --quiet=2 --option Dpkg::Use-Pty=0 --yes "$@"; }

pid() { inside systemctl show --property MainPID --value "$1"; }
is_another() { now=$(pid rialto) && [ "$now" != 0 ] && [ "$now" != "$1" ]; }

order() {
    inside rialto client --connect 10.9.0.1:9001 --secrets /var/lib/rialto/secrets.txt --user "$@"
}

# A broker buys what another one sells, and every service does its part. The quantity tells the
# trade from others.
trade() {
    await order BETA01 sell "$1" ACME 25.00
    order ALFA01 buy "$1" ACME 25.00 | grep "executed .* $1 at"
    await has_trade "$1"
    await inside curl --silent --fail http://10.9.0.1:8080/
    await inside curl --silent --fail http://127.0.0.1:9464/readyz
    # shellcheck disable=SC2086 # several services
    inside systemctl is-active --quiet $SERVICES
}
has_trade() {
    inside rialto report trades --database /var/lib/rialto/reporter/report.db | grep -w "$1"
}

say "making a Debian system"
# Of alternative packages the last one: systemd is there.
needs=$(dpkg-deb --field "$package" Depends | sed 's/([^)]*)//g; s/[^,]*|//g; s/ //g')
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
debootstrap --variant=minbase --include="systemd-sysv,dbus,curl,ethtool,$needs" "$release" "$root" \
    >"$log" 2>&1 || { tail -n 20 "$log" >&2; exit 1; }
cp "$package" "$root/rialto.deb"
# The address of the example, on one end of a cable.
network=$root/etc/systemd/network
printf '[NetDev]\nName=orders\nKind=veth\n[Peer]\nName=brokers\n' >"$network/orders.netdev"
printf '[Match]\nName=orders\n[Network]\nAddress=10.9.0.1/24\n' >"$network/orders.network"
printf '[Match]\nName=brokers\n[Link]\nRequiredForOnline=no\n' >"$network/brokers.network"
chroot "$root" systemctl --quiet enable systemd-networkd.service
boot

say "installing the package"
apt install /rialto.deb
examples=/usr/share/doc/rialto/examples
await inside rialto init --market $examples/market-small.toml --address 10.9.0.1
# shellcheck disable=SC2086 # several services
inside systemctl enable --now rialto-hw $SERVICES
trade 101
inside systemd-analyze --no-pager security | grep rialto

say "killing the node"
before=$(pid rialto)
inside systemctl kill --signal KILL rialto
await is_another "$before"
trade 102

say "rebooting"
inside systemctl reboot
wait "$container" || true
boot
trade 103

say "upgrading"
before=$(pid rialto)
apt install --reinstall /rialto.deb
[ "$(pid rialto)" = "$before" ] || { say "the upgrade restarted the node"; exit 1; }
inside systemctl restart rialto
trade 104

say "removing the package"
apt purge rialto
left=$(inside systemctl list-units --all --plain --no-legend 'rialto*')
[ -z "$left" ] || { say "left after the removal: $left"; exit 1; }
for kept in /etc/rialto/node.toml /var/lib/rialto/logs/commands /var/lib/rialto/reporter/report.db; do
    [ -e "$root$kept" ] || { say "$kept was removed"; exit 1; }
done
say "installed, used, restarted, upgraded and removed"
