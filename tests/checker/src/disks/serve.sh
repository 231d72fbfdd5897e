# shellcheck shell=sh
# usage: sh -c "$(cat serve.sh)" DIRECTORY CHECKER COMMAND...   (in a new mount namespace)
#
# Starts the server of each host's disk, and runs the command. The servers stay outside the
# command's namespaces: an exiting server that held the last mount of a host's file system would
# wait for itself. They are killed when this process ends, which fails every write that waits.
set -eu
checker=$1
shift
for host in 1 2 3; do
    mkdir "$0/device$host"
    setpriv --pdeathsig KILL setsid "$checker" "$0" --serve-disk $host </dev/null &
    until mountpoint -q "$0/device$host"; do
        kill -0 $!
        sleep 0.05
    done
done
exec "$@"
