#!/bin/sh
# Builds a Debian package of the production build in target/debian, and tries it unless TRY=no.
# dist.sh explains PGO and PROFILE, which build faster. Called by `make deb`.
set -eu
cd "$(dirname "$0")/.."

CARGO_DEB=3.8.0
built=${CARGO_TARGET_DIR:-target}/dist

say() { echo "deb: $*" >&2; }

PATH=$PWD/.cmake/bin:$PWD/target/tools/bin:$PATH
export PATH
if ! command -v cargo-deb >/dev/null; then
    say "installing cargo-deb $CARGO_DEB in target/tools"
    CARGO_PROFILE_DEV_DEBUG=false cargo install --debug --locked --version "$CARGO_DEB" \
        --no-default-features --root target/tools cargo-deb
fi
hwconfig/dist.sh --may-lack pgo
rm -rf target/share
"$built/rialto" manual target/share
packages=$(XZ_DEFAULTS=--threads=0 cargo deb --no-build --locked --profile dist --fast)
say "$packages"
package=$(echo "$packages" | grep '\.deb$')
[ "${TRY:-yes}" = no ] || hwconfig/debian/try.sh "$package"
