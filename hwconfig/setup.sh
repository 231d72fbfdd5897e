#!/bin/sh
# Makes this machine able to build and run Rialto: system packages and the Rust tool chain; with the
# argument `aeron`, able to build it with Aeron; with `bench`, able to run every benchmark; with `check`,
# able to lint it and run unit tests; with `test`, able to test it too: programs of others that speak the
# same protocols; with `long`, able to run `make test-long`; with `deb`, able to make the package.
# With `lab` it also tries the private network of the drill and the tests. With `preflight` it installs
# nothing, and only fails if packages are missing that it may not install.
# Several arguments add up. `install PACKAGE...` is the part that needs root.
# Says on stderr what it will install. Called by the Makefile.
set -eu

PACKAGES="ca-certificates make gcc libc6-dev pkg-config libclang-dev libdpdk-dev"
AERON_PACKAGES="g++ uuid-dev libbsd-dev"
# The same on Red Hat Enterprise Linux, its relatives and Fedora.
DNF_PACKAGES="git make gcc pkgconf-pkg-config clang-devel dpdk-devel iproute ethtool"
# A command and the package that brings it.
RUN_COMMANDS="ip:iproute2 ethtool:ethtool"
BENCH_COMMANDS="wrk:wrk"
DEB_COMMANDS="dpkg-shlibdeps:dpkg-dev xz:xz-utils"
CHECK_COMMANDS="git:git shellcheck:shellcheck"
TEST_COMMANDS="tshark:tshark chromium-headless-shell:chromium-headless-shell
systemd-analyze:systemd valgrind:valgrind openssl:openssl curl:curl strace:strace xz:xz-utils pgrep:procps"
GUEST_COMMANDS="modprobe:kmod mkfs.ext4:e2fsprogs udevadm:udev"
# Where linters and commands of cargo are put that the system lacks.
TOOLS=$(dirname "$0")/../target/tools
# The least version of CMake that builds Aeron, and where one is put if the system's is older.
CMAKE_MIN=3.30
CMAKE=$(dirname "$0")/../.cmake
# The least version of Node.js for the tests. Debian's is older, so it is not installed from there.
NODE_MIN=26
# Where npm installs packages, in the versions that the lock files there name: a broker of others, and
# the checks of the web page.
TESTS=$(dirname "$0")/../tests
NPM_FOLDERS="parties/soupbintcp page ../src/services/fix/tests/jspurefix"
# Packages of Python that the tests set against ours, in the versions that the files name.
PYTHON=$(dirname "$0")/../.python
PYTHON_PACKAGES="tests/parties/nasdaq_protocols/requirements.txt
src/services/api/tests/requirements.txt
src/services/fix/tests/requirements.txt"

say() { echo "set-up: $*" >&2; }
stop() { say "$@"; exit 1; }

# A line of its own without our name before it: one to copy.
stop_for() { printf '\n    %s\n\n' "$*" >&2; exit 1; }

wants() { case " $purposes " in *" $1 "*) ;; *) return 1 ;; esac; }

missing_packages() {
    for package in $PACKAGES; do
        status=$(dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null) || status=
        [ "$status" = installed ] || printf '%s ' "$package"
    done
    missing_other_packages
}

missing_commands() {
    for pair in $1; do
        command -v "${pair%:*}" >/dev/null || printf '%s ' "${pair#*:}"
    done
}

missing_other_packages() {
    ! wants run || PATH=$PATH:/usr/sbin missing_commands "$RUN_COMMANDS"
    ! wants bench || missing_commands "$BENCH_COMMANDS"
    ! wants deb || missing_commands "$DEB_COMMANDS"
    # The tests install systemd, which has this command and conflicts with this package.
    ! wants deb || wants test || missing_commands systemd-sysusers:systemd-standalone-sysusers
    ! wants check || missing_commands "$CHECK_COMMANDS"
    if wants check || { wants aeron && ! has_cmake; }; then
        python3 -c 'import ensurepip, venv' 2>/dev/null || printf 'python3-venv '
    fi
    wants test || return 0
    missing_commands "$TEST_COMMANDS"
    missing_libraries nginx haproxy
    ! wants long || missing_commands perf:linux-perf
    ! wants long || PATH=$PATH:/usr/sbin missing_commands mkfs.xfs:xfsprogs
    # The header files with which QuickFIX is compiled.
    python3 -c 'import os, sysconfig; os.stat(sysconfig.get_path("include") + "/Python.h")' \
        2>/dev/null || printf 'python3-dev '
    # Its server is on no path. The tests start one of their own.
    ls /usr/lib/postgresql/*/bin/postgres >/dev/null 2>&1 || printf 'postgresql '
    ! wants long || missing_for_guests
}

missing_for_guests() {
    PATH=$PATH:/usr/sbin missing_commands "$GUEST_COMMANDS"
    missing_libraries qemu-system-x86 qemu-system-common
}

# The libraries of packages that are only unpacked.
missing_libraries() {
    for package in $(apt-cache depends --important "$@" 2>/dev/null |
        sed -n 's/^ *Depends: \(lib.*\)/\1/p' | sort -u); do
        dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null | grep -qx installed ||
            printf '%s ' "$package"
    done
}

# Ours, or the system's if it is new enough.
has_cmake() {
    for cmake in "$CMAKE/bin/cmake" cmake; do
        version=$("$cmake" --version 2>/dev/null | sed -n '1s/^cmake version //p')
        oldest=$(printf '%s\n%s\n' "$CMAKE_MIN" "$version" | sort -V | head -n 1)
        [ -z "$version" ] || [ "$oldest" != "$CMAKE_MIN" ] || return 0
    done
    return 1
}

install_cmake() {
    has_cmake && return 0
    say "installing CMake in $CMAKE"
    {
        python3 -m venv "$CMAKE" &&
            "$CMAKE/bin/pip" install --quiet --disable-pip-version-check \
                --require-hashes --only-binary :all: --requirement "${0%/*}/cmake.txt"
    } >&2 || stop "CMake $CMAKE_MIN or newer could not be installed, see above"
}

# Fails if apt cannot install the packages. Otherwise prints `Inst NAME [OLD] (NEW ...` for each.
simulate() { apt-get --simulate install --no-install-recommends "$@"; }

# apt takes the newest version of a new package, and upgrades all installed packages of the same source
# to match: systemd for udev, D-Bus for libdbus-1-dev. Prints NAME=VERSION for the versions that match
# what is installed, where the archive still has them.
matching_versions() {
    simulate "$@" | awk '
        $1 != "Inst" { next }
        $3 ~ /^\[/ { old[$4] = substr($3, 2, length($3) - 2); next }
        { new[$2] = $3 }
        END { for (name in new) if (new[name] in old) print name, old[new[name]] }' |
        while read -r name version; do
            ! apt-cache madison "$name" | grep -qF " $version |" || echo "$name=$version"
        done
}

install_packages() {
    missing=${1% }
    [ -n "$missing" ] || return 0
    as_root=
    if [ "$(id -u)" -ne 0 ]; then
        as_root="sudo -n"
        if ! sudo -n true 2>/dev/null; then
            say "packages are missing, and installing them needs root. Run this, then make again:"
            # Debian has sudo only where its installer was given no root password. A login shell for
            # su: without one PATH stays the user's, and dpkg finds no ldconfig.
            command -v sudo >/dev/null && become_root="sudo sh -c" || become_root="su - -c"
            stop_for "$become_root" "'\"$(realpath "$0")\" install $missing'"
        fi
    fi
    ! wants preflight || return 0
    say "missing: $missing"
    $as_root apt-get -qq update >&2 || stop "apt-get failed, see above"
    # The names are split into words on purpose.
    # shellcheck disable=SC2046,SC2086
    {
        set -- $missing $(matching_versions $missing)
        plan=$(simulate --no-remove "$@" 2>/dev/null) || { set -- $missing && plan=$(simulate "$@"); }
    } || stop "apt-get cannot install them: $plan"
    upgrades=$(echo "$plan" | awk '/^Inst [^ ]* \[/ { printf " %s", $2 }')
    say "installing $*: $(echo "$plan" | grep -c '^Inst [^ ]* (') packages with their dependencies"
    say "upgrades that they need:${upgrades:- none}"
    $as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get -q install -y --no-install-recommends "$@" >&2 || stop "apt-get failed, see above"
}

check_other_system() {
    if pkg-config --exists libdpdk 2>/dev/null; then
        say "not a Debian system; found DPDK $(pkg-config --modversion libdpdk), going on"
    else
        say "not a Debian system, and pkg-config finds no libdpdk. Install, then run make again:"
        command -v dnf >/dev/null && stop_for "dnf install $DNF_PACKAGES"
        # shellcheck disable=SC2086 # one line
        stop_for "what corresponds to Debian's $(echo $PACKAGES)"
    fi
    missing=$(missing_other_packages)
    [ -z "$missing" ] || { say "these programs are missing, under Debian's names:"; stop_for "$missing"; }
}

# Only when the lock file is not the one of the last time: needs the network, and removes first.
install_npm_packages() {
    for name in $NPM_FOLDERS; do
        folder=$TESTS/$name
        cmp -s "$folder/package-lock.json" "$folder/node_modules/installed" && continue
        say "installing $folder/node_modules"
        npm ci --prefix "$folder" --ignore-scripts --no-audit --no-fund --loglevel=error >&2 ||
            stop "npm failed, see above"
        cp "$folder/package-lock.json" "$folder/node_modules/installed"
    done
}

# Likewise: only when the files are not those of the last time. QuickFIX has no wheels; unoptimised, its
# C++ compiles in a fraction of the time.
install_python_packages() {
    wanted=$(for file in $PYTHON_PACKAGES; do cat "$(dirname "$0")/../$file"; done)
    [ "$wanted" != "$(cat "$PYTHON/installed" 2>/dev/null)" ] || return 0
    say "installing Python packages in $PYTHON"
    compiler=$(realpath "$TESTS/../src/services/fix/tests/quickfix/unity-build.sh")
    {
        python3 -m venv --clear "$PYTHON" &&
            printf '%s\n' "$wanted" | CXX=$compiler CXXFLAGS="-O0 -g0" "$PYTHON/bin/pip" install --quiet \
                --disable-pip-version-check --no-deps --require-hashes --only-binary :all: \
                --no-binary quickfix --requirement /dev/stdin
    } >&2 || stop "the Python packages of the tests could not be installed, see above"
    printf '%s\n' "$wanted" >"$PYTHON/installed"
}

# Apart from the others, so that going from `test` to `long` does not compile QuickFIX again.
install_long_python_packages() {
    file=$TESTS/../src/services/archive/tests/analytics/requirements.txt
    cmp -s "$file" "$PYTHON/installed-long" && return 0
    say "installing chDB in $PYTHON"
    "$PYTHON/bin/pip" install --quiet --disable-pip-version-check --no-deps --require-hashes \
        --only-binary :all: --requirement "$file" >&2 || stop "chDB could not be installed, see above"
    cp "$file" "$PYTHON/installed-long"
}

install_ruff() {
    cmp -s "${0%/*}/ruff.txt" "$TOOLS/ruff.txt" && return 0
    say "installing ruff and ty in $TOOLS"
    {
        python3 -m venv "$TOOLS/python" &&
            "$TOOLS/python/bin/pip" install --quiet --disable-pip-version-check \
                --require-hashes --only-binary :all: --requirement "${0%/*}/ruff.txt" &&
            mkdir -p "$TOOLS/bin" && ln -sf ../python/bin/ruff ../python/bin/ty "$TOOLS/bin"
    } >&2 || stop "ruff could not be installed, see above"
    cp "${0%/*}/ruff.txt" "$TOOLS/ruff.txt"
}

# Only the program, by its path below /usr: installing its package would start a service.
unpack_server() {
    name=${1#*/}
    command -v "$name" >/dev/null || [ -x "$TOOLS/bin/$name" ] && return 0
    say "unpacking Debian's $name in $TOOLS"
    (
        cd "$TOOLS/bin" && apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$name" &&
            dpkg-deb --fsys-tarfile "$name"_*.deb | tar -x --strip-components=3 "./usr/$1" &&
            rm "$name"_*.deb
    ) >&2 || stop "no $name: run apt-get update, or put the program on the PATH"
}

# For tests/guests. Unpacked, not installed: the host would boot that kernel, and these packages
# conflict with other builds of QEMU and busybox. The `cloud` kernel lacks 9p.
install_guest() {
    [ ! -e "$TOOLS/guest/unpacked" ] || return 0
    say "unpacking Debian's QEMU, kernel and busybox in $TOOLS/guest"
    kernel=$(apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: \(linux-image-[0-9].*\)/\1/p')
    from=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    rm -rf "$TOOLS/guest" && mkdir -p "$TOOLS/guest/usr/lib" "$TOOLS/guest/usr/bin"
    (
        cd "$TOOLS/guest" && ln -s usr/lib usr/bin . &&
            apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$kernel" busybox-static "seabios/$from" \
                "qemu-system-x86/$from" "qemu-system-common/$from" "qemu-system-data/$from" &&
            for deb in *.deb; do
                dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink && rm "$deb" || exit
            done &&
            PATH=$PATH:/usr/sbin depmod --basedir . "$(ls lib/modules)" && touch unpacked
    ) >&2 || stop "no QEMU or kernel for the guests: run apt-get update"
}

# Its name and version. Unoptimised, because a release build of nextest takes 27 minutes of CPU time.
install_cargo_command() {
    command -v "$1" >/dev/null || [ -x "$TOOLS/bin/$1" ] && return 0
    say "installing $1 $2 in $TOOLS"
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false \
        cargo install --debug --locked --version "$2" --root "$TOOLS" "$1" >&2 ||
        stop "$1 could not be installed, see above"
}

check_rust() {
    command -v cargo >/dev/null && return 0
    say "cargo is missing. Install rustup, then run make again:"
    stop_for "curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y"
}

check_node() {
    version=$(node --print 'parseInt(process.versions.node)' 2>/dev/null) || version=0
    [ "$version" -ge "$NODE_MIN" ] && command -v npm >/dev/null && return 0
    stop "the tests need Node.js $NODE_MIN or newer, with npm: install it from https://nodejs.org"
}

purposes=
if [ "${1:-}" = install ]; then
    shift
    install_packages "$*"
    exit
fi

for purpose in "${@:-run}"; do
    case $purpose in
        run | check | preflight) purposes="$purposes $purpose" ;;
        aeron | bench | lab) purposes="$purposes run $purpose" ;;
        deb) purposes="$purposes run aeron deb" ;;
        test | long) purposes="$purposes run aeron check test $purpose" ;;
        *) stop "usage: setup.sh [run|aeron|bench|deb|check|test|long|lab|preflight]..." ;;
    esac
done
! wants aeron || PACKAGES="$PACKAGES $AERON_PACKAGES"

if command -v dpkg-query >/dev/null && command -v apt-get >/dev/null; then
    install_packages "$(missing_packages)"
else
    check_other_system
fi
check_rust
! wants test || check_node
! wants preflight || exit 0
! wants lab || "$(dirname "$0")/lab.sh" true ||
    stop "this command needs a private network, which cannot be made: see above"
! wants aeron || install_cmake
wants check || exit 0
install_ruff
install_cargo_command cargo-nextest 0.9.143
wants test || exit 0
install_npm_packages
install_python_packages
for server in bin/prometheus sbin/nginx sbin/haproxy bin/caddy; do unpack_server $server; done
wants long || exit 0
install_long_python_packages
install_cargo_command cargo-deny 0.19.0
install_guest
