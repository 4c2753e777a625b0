package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"vipd/e2e/lab"
	"vipd/e2e/need"
)

// packageLifeCycle is a script that tests installation, use, upgrade, removal, reinstallation and purge of the package.
// It runs in a temporary copy of this machine without a service manager, and exits at the first failed check.
const packageLifeCycle = `
set -eu
fail() { echo "FAIL: $*" >&2; exit 1; }
mode() { [ "$(stat -c '%U:%G %a' "$1")" = "$2" ] || fail "$1 is $(stat -c '%U:%G %a' "$1")"; }
rm -f /var/lib/man-db/auto-update # otherwise each dpkg call indexes all manual pages
dpkg -i --path-include='*' /vipd.deb >/dev/null # images of Debian may leave out manual pages
mode /usr/sbin/vipd 'root:root 755'
mode /usr/sbin/vipctl 'root:root 755'
mode /etc/vipd/scripts 'root:root 755'
mode /usr/share/vipd/attach/aws 'root:root 755'
mode /usr/lib/systemd/system/vipd.service 'root:root 644'
mode /usr/lib/systemd/system/vipd-guard.service 'root:root 644'
mode /usr/lib/systemd/system/vipd-bonds.service 'root:root 644'
mode /usr/lib/systemd/system/vipd-handover.service 'root:root 644'
[ "$(getent passwd vipd | cut -d: -f6,7)" = /var/lib/vipd:/usr/sbin/nologin ] || fail "user: $(getent passwd vipd)"
[ "$(id -Gn vipd-script)" = vipd-script ] || fail "the scripts' user: $(id vipd-script)"
[ "$(id -Gn vipd-http)" = vipd-http ] || fail "the HTTP listener's user: $(id vipd-http)"
[ -z "$(find /etc/systemd -name 'vipd*')" ] || fail 'installation enabled the service'
[ ! -e /var/lib/vipd ] || fail 'installation created a data directory'
vipd --print-reference | cmp - /usr/share/doc/vipd/examples/vipd.yaml
vipd --check || fail 'vipd --check fails without a node file'
env -i PATH=/usr/bin:/bin vipctl status --help >/dev/null
mode /etc/needrestart/conf.d/vipd.conf 'root:root 644'
man -w vipd vipctl >/dev/null || fail 'no manual pages'
man vipctl 2>&1 | grep -q 'restart-hold DURATION' || fail 'the manual page lacks commands'
bash -c '. /usr/share/bash-completion/completions/vipctl' || fail 'the completion is broken'
dpkg -V vipd
# Commit hashes do not sort by age, so the version must not start with one.
dpkg-query -W -f '${Version}\n' vipd | grep -Eq '^([0-9]+[.]|0[+][0-9]{14}[.])' || fail 'a later version may count as older'
! command -v systemd-analyze >/dev/null || systemd-analyze verify /usr/lib/systemd/system/vipd.service /usr/lib/systemd/system/vipd-guard.service

echo 'realtime: false' >/etc/vipd/vipd.yaml
echo '#!/bin/sh' >/etc/vipd/scripts/mine
install -d -m 700 -o vipd -g vipd /var/lib/vipd
echo data >/var/lib/vipd/ceiling
dpkg -i /vipd.deb >/dev/null </dev/null
grep -q 'realtime: false' /etc/vipd/vipd.yaml || fail 'an upgrade overwrote the node file'
[ -e /var/lib/vipd/ceiling ] || fail 'an upgrade removed data'
echo member >/var/lib/vipd/identity
output=$(dpkg -r vipd 2>&1)
[ -z "${output##*vipctl remove NODE*}" ] || fail 'removal does not mention vipctl remove'
[ ! -e /usr/sbin/vipd ] || fail 'vipd still exists after removal'
[ -e /var/lib/vipd/ceiling ] && [ -e /etc/vipd/vipd.yaml ] || fail 'removal deleted data or configuration'
dpkg -i /vipd.deb >/dev/null
grep -q 'realtime: false' /etc/vipd/vipd.yaml || fail 'the node file was not kept'
dpkg -P vipd >/dev/null 2>&1
for left in /etc/vipd /usr/share/vipd /var/lib/vipd /usr/share/doc/vipd /usr/lib/systemd/system/vipd.service; do
	[ ! -e $left ] || fail "$left still exists after the purge"
done
! getent passwd vipd vipd-script || fail 'a user is left'
! getent group vipd vipd-script || fail 'a group is left'
! dpkg -s vipd >/dev/null 2>&1 || fail 'dpkg still lists the package'
`

func TestPackage(t *testing.T) {
	t.Parallel()
	lab.Require(t)
	packages, err := filepath.Glob(filepath.Join(os.Getenv("VIPD_BIN"), "vipd_*.deb"))
	if err != nil || len(packages) != 1 {
		need.OK(t, errors.New("there is no package; `make package` builds it"))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dir := t.TempDir()
	// The copy is an overlay in memory, which disappears with its mount namespace.
	cmd := exec.CommandContext(ctx, "unshare", "--mount", "sh", "-euc", `
mount -t tmpfs copy "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay copy -o lowerdir=/,upperdir="$1/upper",workdir="$1/work" "$1/root"
mount --rbind /proc "$1/root/proc"
mount --rbind /dev "$1/root/dev"
cp "$2" "$1/root/vipd.deb"
unshare --net chroot "$1/root" env LC_ALL=C MANPAGER=cat sh -c "$3"`, "-", dir, packages[0], packageLifeCycle)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
