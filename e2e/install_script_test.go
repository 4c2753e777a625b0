package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"vipd/e2e/need"
)

// createRepository creates a signed repository in $PWD/repository, with an archive whose installer only prints a message. It
// also creates a PATH without a package manager, in which every user appears to be root.
const createRepository = `
gpg --batch --passphrase '' --quick-generate-key release ed25519 sign never
gpg --batch --passphrase '' --quick-generate-key forger ed25519 sign never
sign() { gpg --batch --yes --local-user "$1" --armor --output SHA256SUMS.asc --detach-sign SHA256SUMS; }
pack() {
	for arch in amd64 arm64 arm; do
		name=vipd-1.0.0-linux-$arch
		mkdir -p $name/packaging packages
		printf '#!/bin/sh\necho "%s"\n' "$1" >$name/packaging/install
		chmod +x $name/packaging/install
		tar -czf packages/$name.tar.gz $name
	done
}
checksum() { (cd packages && sha256sum -- *) >SHA256SUMS; }

mkdir repository path
for tool in base64 curl gpgv grep gzip mktemp rm sha256sum sort tail tar uname; do
	ln -s "$(command -v $tool)" path/
done
printf '#!/bin/sh\necho 0\n' >path/id
chmod +x path/id
sed "s,@URL@,file://$PWD/repository,; s,@KEY@,$(gpg --export release | base64 -w0)," "$TEMPLATE" >install.sh

cd repository
pack 'genuine installer'
checksum
sign release
`

// Someone who controls the download server, but not the release key, cannot get install.sh to run their code.
func TestInstallScriptVerifiesDownloads(t *testing.T) {
	t.Parallel()
	need.Tools(t, "gpg", "gpgv", "curl")
	template, err := filepath.Abs("../packaging/served/install.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		tamper string
		want   string
	}{
		{"genuine", "", "genuine installer"},
		{"replaced archive", "pack forged", "has the wrong checksum"},
		{"replaced checksums", "pack forged; checksum", "has no valid signature"},
		{"another key", "pack forged; checksum; sign forger", "has no valid signature"},
		{"empty signature", "pack forged; checksum; : >SHA256SUMS.asc", "has no valid signature"},
		{"no verifier", "pack forged; checksum; rm ../path/gpgv", "gpgv is required"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			dir, err := os.MkdirTemp("", "vipd-gpg-") // The path of gpg's socket must be short.
			if err != nil {
				t.Fatal(err)
			}
			defer os.RemoveAll(dir)
			shell := func(script string) (string, error) {
				cmd := exec.CommandContext(t.Context(), "sh", "-euc", script)
				cmd.Dir = dir
				cmd.Env = append(os.Environ(), "GNUPGHOME="+dir, "TEMPLATE="+template)
				output, err := cmd.CombinedOutput()
				return string(output), err
			}
			if output, err := shell("trap 'gpgconf --kill all' EXIT" + createRepository + c.tamper); err != nil {
				t.Fatalf("create the repository: %v\n%s", err, output)
			}

			output, err := shell(`PATH=$PWD/path /bin/sh install.sh`)
			wantSuccess := c.tamper == ""
			if (err == nil) != wantSuccess || !strings.Contains(output, c.want) || strings.Contains(output, "forged") {
				t.Errorf("got error %v, want output with %q:\n%s", err, c.want, output)
			}
		})
	}
}
