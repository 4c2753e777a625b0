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

// releaser builds and publishes releases as packaging/README.md describes, with throwaway keys.
type releaser struct {
	*testing.T
	dir        string
	repository string
	gnupg      string
}

// checkout is a working copy of one commit.
type checkout struct {
	*releaser
	dir string
}

func newReleaser(t *testing.T) *releaser {
	t.Helper()
	r := &releaser{T: t, dir: t.TempDir()}
	r.repository = filepath.Join(r.dir, "repository")
	var err error
	// The path must be short, because gpg creates Unix sockets there.
	if r.gnupg, err = os.MkdirTemp("", "vipd-gpg-"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		r.run("gpgconf", "--kill", "all")
		if err := os.RemoveAll(r.gnupg); err != nil {
			t.Error(err)
		}
	})
	for _, key := range []string{"vipd-old", "vipd-new"} {
		r.run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", key, "ed25519", "sign", "1d")
	}
	return r
}

// run runs a command in the root of the repository and returns its output.
func (r *releaser) run(name string, args ...string) string {
	r.Helper()
	out, err := r.try(name, args...)
	if err != nil {
		r.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func (r *releaser) try(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GNUPGHOME="+r.gnupg, "MAKEFLAGS=", "SKIP_VULNCHECK=1")
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (r *releaser) checkout(commit string) checkout {
	r.Helper()
	c := checkout{r, filepath.Join(r.dir, strings.ReplaceAll(commit, "/", "-"))}
	r.run("git", "clone", "--quiet", "--no-checkout", ".", c.dir)
	r.run("git", "-C", c.dir, "checkout", "--quiet", "--detach", r.run("git", "rev-parse", commit+"^{commit}"))
	return c
}

// make runs a target of the Makefile.
func (c checkout) make(args ...string) {
	c.Helper()
	c.run("make", append([]string{"-C", c.dir}, args...)...)
}

// publish adds the built release to the repository and signs it with the given keys.
func (c checkout) publish(keys string) {
	c.Helper()
	c.make("repository", "REPOSITORY="+c.repository, "URL="+repositoryURL, "KEY="+keys)
}

// checkReproducible checks that the build is reproducible in another directory, with another host name and environment.
func (c checkout) checkReproducible() {
	c.Helper()
	other := filepath.Join(c.releaser.dir, "some", "where else")
	c.run("git", "clone", "--quiet", c.dir, other)
	c.run("unshare", "--uts", "sh", "-euc", `hostname elsewhere
		umask 077
		TZ=Asia/Tokyo LANG=C.UTF-8 make -C "$1" release VERSION=`+firstVersion, "-", other)
	sums := "bin/release/SHA256SUMS"
	if out, err := c.try("diff", filepath.Join(c.dir, sums), filepath.Join(other, sums)); err != nil {
		c.Errorf("the build is not reproducible:\n%s", out)
	}
}

// previous returns the latest release before this commit, and its version. If there is none yet, it uses this commit.
func (r *releaser) previous(current checkout) (previous checkout, version string) {
	r.Helper()
	tag, err := r.try("git", "describe", "--tags", "--abbrev=0", "--match", "v*", "HEAD^")
	if err != nil {
		return current, firstVersion
	}
	previous = r.checkout(tag)
	version = strings.TrimPrefix(tag, "v")
	previous.make("release", "VERSION="+version, "ARCHS="+runtime.GOARCH)
	return previous, version
}

// checkImmutable checks that a published version cannot be replaced with different files.
func (c checkout) checkImmutable() {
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
		c.Errorf("publishing different files under an existing version = %v, want a refusal\n%s", err, out)
	}
}

// releaseNext builds a release with a higher command version.
func (c checkout) releaseNext() {
	c.Helper()
	overlay, err := harness.NextOverlay(c.dir, c.releaser.dir)
	if err != nil {
		c.Fatal(err)
	}
	c.make("release", "VERSION="+newerVersion, "ARCHS="+runtime.GOARCH, "GOFLAGS=-trimpath -buildvcs=false -overlay="+overlay)
}

// unpackImage unpacks the image for this machine, following the OCI indexes to its manifest and layer.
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
	const system = `{name: system, arch: all, version: "1", maintainer: nobody, description: the system, ` +
		`provides: [/bin/sh, /usr/sbin/useradd]}`
	file := filepath.Join(c.releaser.dir, "system.yaml")
	if err := os.WriteFile(file, []byte(system), 0o644); err != nil {
		c.Fatal(err)
	}
	c.run(filepath.Join(c.dir, ".cache/bin/nfpm"), "package", "-f", file, "-p", "rpm", "-t", to)
}
