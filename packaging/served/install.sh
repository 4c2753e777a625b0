#!/bin/sh
# Installs vipd; run it as root. With apt or dnf it adds vipd's repository, so that upgrades arrive with the system's.
# Elsewhere it installs the release archive. It enables and starts nothing.
#
# Every download is checked against SHA256SUMS, which must be signed by the key below. Fetch this script over HTTPS.
set -eu
url=@URL@
key=@KEY@

say() { echo "install.sh: $*" >&2; }
fail() { say "$*"; exit 1; }
run() { say "$*"; "$@"; }
have() { command -v "$1" >/dev/null; }

# fetch PATH downloads a file of the repository into the current directory.
fetch() {
	if have curl; then run curl -fsSL -o "${1##*/}" "$url/$1"; else run wget -qO "${1##*/}" "$url/$1"; fi
}

# fetch_checksums downloads SHA256SUMS and verifies its signature. While the key is being replaced there are two
# signatures, and the script has both keys.
fetch_checksums() {
	fetch SHA256SUMS
	fetch SHA256SUMS.asc
	echo "$key" | base64 -d >key.gpg
	if have gpgv; then
		gpgv --keyring "$PWD/key.gpg" SHA256SUMS.asc SHA256SUMS
	elif have sqv; then
		sqv --keyring key.gpg --signature-file SHA256SUMS.asc SHA256SUMS
	else
		fail "gpgv is required to verify the download; install it (or GnuPG) first"
	fi || fail "SHA256SUMS has no valid signature; nothing was installed"
}

# fetch_newest PATTERN downloads and verifies the newest package whose name matches, and sets $file to its name.
fetch_newest() {
	sum=$(grep -- "$1" SHA256SUMS | sort -k2V | tail -n 1)
	[ -n "$sum" ] || fail "the repository has no file that matches $1"
	file=${sum##* }
	fetch "packages/$file"
	echo "$sum" | sha256sum -c || fail "$file has the wrong checksum; nothing was installed"
}

# Everything is in functions, so that a truncated download of this script runs nothing.
install_vipd() {
	[ "$(id -u)" = 0 ] || fail "run this as root"
	dir=$(mktemp -d)
	trap 'rm -rf "$dir"' EXIT
	cd "$dir"
	fetch_checksums
	if have apt-get; then
		fetch_newest ' vipd-archive-keyring_.*\.deb$'
		run dpkg -i "$file"
		run apt-get update
		run apt-get install -y vipd
	elif have dnf; then
		fetch_newest ' vipd-archive-keyring-.*\.rpm$'
		run dnf install -y "./$file"
		run dnf install -y vipd
	else
		case $(uname -m) in
		x86_64) arch=amd64 ;;
		aarch64) arch=arm64 ;;
		arm*) arch=arm ;;
		*) fail "there is no vipd for $(uname -m)" ;;
		esac
		fetch_newest "-linux-$arch\.tar\.gz\$"
		tar -xzf "$file"
		run "./${file%.tar.gz}/packaging/install"
	fi
	say "installed; next: systemctl enable --now vipd, then vipctl init on the first host"
}
install_vipd
