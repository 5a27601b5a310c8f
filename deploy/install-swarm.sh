#!/bin/sh
# install-swarm.sh ADDRESS - installs the client of the signed release at ADDRESS for you, in ~/.local/swarm.
#
# sign-release publishes this script with the publisher's keys in it. The line that runs it checks its SHA-256 first,
# so the server can change neither the script nor the keys. It names no version, so that line outlives a release.
set -eu
export LC_ALL=C

keys='@KEYS@'

die() {
    printf 'install-swarm: nothing was installed, because %s\n' "$*" >&2
    exit 1
}

# download NAME SIZE_LIMIT
download() {
    curl --fail --silent --show-error --location --connect-timeout 30 --speed-time 60 --max-filesize "$2" \
        --output "$1" --url "$address/$1" || die "$address/$1 cannot be downloaded. Check the address, and try again"
}

[ $# -eq 1 ] || die "the release's address is missing: sh install-swarm.sh ADDRESS"
address=${1%/} prefix=$HOME/.local/swarm link=$HOME/.local/bin/swarm
case $(uname -sm) in
'Linux x86_64') architecture=amd64 ;;
'Linux aarch64') architecture=arm64 ;;
*) die "the client does not run on $(uname -sm). Use its container image" ;;
esac
for tool in bash curl gpgv gzip tar; do
    command -v $tool >/dev/null || die "$tool is missing. Install it$([ $tool != gpgv ] || echo ', or gnupg2')"
done
[ "$(id -u)" -ne 0 ] || [ "${SUDO_USER:-root}" = root ] || die "only root would get the client. Run this without sudo"
[ ! -e "$link" ] || [ "$(realpath "$link")" = "$(realpath "$prefix/bin/swarm" 2>&1)" ] ||
    die "$link is another program. Remove it first"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
cd "$work"
echo "$keys" | base64 -d >publisher.gpg
download SHA256SUMS 1M
download SHA256SUMS.asc 1M
# gpgv's exit code is 0 for an expired or revoked key, and 2 if one of two signatures is by an unknown key.
gpgv --homedir . --keyring ./publisher.gpg --weak-digest SHA1 --status-fd 1 SHA256SUMS.asc SHA256SUMS 2>log |
    grep -q '^\[GNUPG:] GOODSIG ' ||
    die "the release has no valid signature of the publisher, so it may be forged: $(tail -n 1 log)"

line=$(grep -Ex -m 1 "[0-9a-f]{64}  swarm-[0-9.]+-linux-$architecture\.tar\.gz" SHA256SUMS) ||
    die "the signed SHA256SUMS lists no tarball for $architecture. Ask the publisher for one"
tarball=${line##* }
# An old release keeps its valid signature, so a server could offer one with known faults.
offered=$(echo "$tarball" | cut -d - -f 2) installed=$("$link" --version 2>/dev/null | grep -Eo '[0-9]+(\.[0-9]+)+' | head -n 1)
printf '%s\n' "$installed" "$offered" | sort --version-sort --check=quiet ||
    die "the server offers $offered, which is older than your $installed. If you want that, remove $link first"
echo "Downloading $address/$tarball"
download "$tarball" 256M
[ "$(sha256sum "$tarball")" = "$line" ] || die "$tarball does not match its signed checksum. Try again"

tar -xzf "$tarball" --no-same-owner
bash "${tarball%.tar.gz}/install" --files-only --prefix "$prefix"
mkdir -p "${link%/*}"
ln -sfn "$prefix/bin/swarm" "$link"
[ "$(command -v swarm)" = "$link" ] || echo "Put ${link%/*} first in your PATH."
echo "Next: swarm setup root@HOST..."
