# shellcheck shell=sh
# usage: sh -c "$(cat disks.sh)" DIRECTORY COMMAND...   (in a new mount namespace)
#
# Mounts a backing file system for each host's disk, and runs the command. Mounts and loop devices
# end with the namespace, but processes that wait for a frozen file system cannot be killed. So a
# guard outside the command's PID namespace thaws them whenever no process holds freeze.lock.
set -eu
PATH=$PATH:/usr/sbin:/sbin
for host in 1 2 3; do
    backing=$0/backing$host
    mkdir "$backing"
    truncate -s 16G "$backing.img"
    mkfs.ext4 -q -T largefile4 -O ^has_journal "$backing.img"
    mount -o loop,nobarrier,noinit_itable "$backing.img" "$backing"
done
# By descriptors, which stay valid if the directory is removed.
# shellcheck disable=SC2016 # expanded by the guard
setsid --fork sh -c '
    trap "" HUP INT TERM
    thaw() { for fd in 4 5 6; do fsfreeze --unfreeze /proc/self/fd/$fd; done; flock -u 3; }
    while kill -0 "$0"; do sleep 2; flock -n 3 && thaw; done
    flock 3; thaw
' $$ </dev/null >/dev/null 2>&1 3>"$0/freeze.lock" 4<"$0/backing1" 5<"$0/backing2" 6<"$0/backing3"
exec "$@"
