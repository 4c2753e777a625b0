package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"vipd/e2e/harness"
)

// repositoryURL is where the hosts find the repository: on their gateway.
const repositoryURL = "http://" + gateway + ":8000"

// firstVersion is the oldest release, and newerVersion a simulated future one.
const (
	firstVersion = "1.0.0"
	newerVersion = "1000.0.0"
)

// workshop builds and publishes releases as docs/releases.md describes, with throwaway keys.
type workshop struct {
	*testing.T
	dir        string
	repository string
	gnupg      string
}

// checkout has the sources of a commit.
type checkout struct {
	*workshop
	dir string
}

func newWorkshop(t *testing.T) *workshop {
	t.Helper()
	w := &workshop{T: t, dir: t.TempDir()}
	w.repository = filepath.Join(w.dir, "repository")
	var err error
	if w.gnupg, err = os.MkdirTemp("", "vipd-gpg-"); err != nil { // gpg's sockets are there, whose names may not be long
		t.Fatal(err)
	}
	t.Cleanup(func() {
		w.run("gpgconf", "--kill", "all")
		if err := os.RemoveAll(w.gnupg); err != nil {
			t.Error(err)
		}
	})
	for _, key := range []string{"vipd-old", "vipd-new"} {
		w.run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", key, "ed25519", "sign", "1d")
	}
	return w
}

// run runs a command beside the sources, and returns what it prints.
func (w *workshop) run(name string, args ...string) string {
	w.Helper()
	out, err := w.try(name, args...)
	if err != nil {
		w.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func (w *workshop) try(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GNUPGHOME="+w.gnupg, "MAKEFLAGS=", "SKIP_VULNCHECK=1")
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (w *workshop) checkout(commit string) checkout {
	w.Helper()
	c := checkout{w, filepath.Join(w.dir, strings.ReplaceAll(commit, "/", "-"))}
	w.run("git", "clone", "--quiet", "--no-checkout", ".", c.dir)
	w.run("git", "-C", c.dir, "checkout", "--quiet", "--detach", w.run("git", "rev-parse", commit+"^{commit}"))
	return c
}

// make runs a target of the Makefile.
func (c checkout) make(args ...string) {
	c.Helper()
	c.run("make", append([]string{"-C", c.dir}, args...)...)
}

// publish adds what was released to the repository, signed with some keys.
func (c checkout) publish(keys string) {
	c.Helper()
	c.make("repository", "REPOSITORY="+c.repository, "URL="+repositoryURL, "KEY="+keys)
}

// sameElsewhere checks that the build is reproducible in another directory, with another host name and environment.
func (c checkout) sameElsewhere() {
	c.Helper()
	other := filepath.Join(c.workshop.dir, "some", "where else")
	c.run("git", "clone", "--quiet", c.dir, other)
	c.run("unshare", "--uts", "sh", "-euc", `hostname elsewhere
		umask 077
		TZ=Asia/Tokyo LANG=C.UTF-8 make -C "$1" release VERSION=`+firstVersion, "-", other)
	sums := "bin/release/SHA256SUMS"
	if out, err := c.try("diff", filepath.Join(c.dir, sums), filepath.Join(other, sums)); err != nil {
		c.Errorf("the same commit gives other bytes:\n%s", out)
	}
}

// former returns the latest release before this commit, and its version. If there is none yet, it uses this commit.
func (w *workshop) former(present checkout) (former checkout, version string) {
	w.Helper()
	tag, err := w.try("git", "describe", "--tags", "--abbrev=0", "--match", "v*", "HEAD^")
	if err != nil {
		return present, firstVersion
	}
	former, version = w.checkout(tag), strings.TrimPrefix(tag, "v")
	former.make("release", "VERSION="+version, "ARCHS="+runtime.GOARCH)
	return former, version
}

// refusesOtherBytes checks that a published version cannot be replaced with different files.
func (c checkout) refusesOtherBytes() {
	c.Helper()
	files, err := filepath.Glob(filepath.Join(c.dir, "bin/release/*.deb"))
	if err != nil || len(files) == 0 {
		c.Fatalf("no packages: %v", err)
	}
	if err := os.WriteFile(files[0], []byte("other bytes"), 0o644); err != nil {
		c.Fatal(err)
	}
	out, err := c.try("make", "-C", c.dir, "repository", "REPOSITORY="+c.repository, "URL="+repositoryURL, "KEY=vipd-old")
	if err == nil || !strings.Contains(out, "was already published with different contents") {
		c.Errorf("other bytes under an old name: %v\n%s", err, out)
	}
}

// releaseNext builds a release with a higher command version.
func (c checkout) releaseNext() {
	c.Helper()
	overlay, err := harness.NextOverlay(c.dir, c.workshop.dir)
	if err != nil {
		c.Fatal(err)
	}
	c.make("release", "VERSION="+newerVersion, "ARCHS="+runtime.GOARCH, "GOFLAGS=-trimpath -buildvcs=false -overlay="+overlay)
}

// unpackImage unpacks the image for this machine, as an engine does: from index to index, to the manifest, to its layer.
func (c checkout) unpackImage(to string) {
	c.Helper()
	c.run("sh", "-euc", `
		mkdir -p "$1/image" "$2"
		tar -C "$1/image" -xf "$1"/bin/release/vipd-*-oci.tar
		blob() { jq -r "$1.digest" "$2" | sed "s,sha256:,$image/blobs/sha256/,"; }
		image=$1/image
		all=$(blob '.manifests[0]' "$image/index.json")
		manifest=$(blob ".manifests[] | select(.platform.architecture == \"$3\")" "$all")
		tar -C "$2" -xzf "$(blob '.layers[0]' "$manifest")"`, "-", c.dir, to, runtime.GOARCH)
}

// packSystem builds an RPM that provides the dependencies of vipd's package.
func (c checkout) packSystem(to string) {
	c.Helper()
	const system = `{name: system, arch: all, version: "1", maintainer: nobody, description: the system, provides: [/bin/sh, /usr/sbin/useradd]}`
	file := filepath.Join(c.workshop.dir, "system.yaml")
	if err := os.WriteFile(file, []byte(system), 0o644); err != nil {
		c.Fatal(err)
	}
	c.run(filepath.Join(c.dir, ".cache/bin/nfpm"), "package", "-f", file, "-p", "rpm", "-t", to)
}
