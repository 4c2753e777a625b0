package systemd

import (
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// installPodman adapts Podman to a host that is a container itself, and that has no registry.
const installPodman = `apt install -y podman crun netavark iptables
mkdir -p /etc/containers
printf '%s\n' '[storage]' 'driver = "vfs"' 'runroot = "/run/containers"' 'graphroot = "/var/lib/containers"' >/etc/containers/storage.conf
printf '%s\n' '[containers]' 'keyring = false' 'cgroups = "disabled"' 'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]' \
	'[network]' 'network_backend = "netavark"' >/etc/containers/containers.conf
`

// buildResolver makes the guide's image from the host's own dnsmasq.
const buildResolver = `apt install -y dnsmasq-base
tar -ch /usr/sbin/dnsmasq /etc/passwd /etc/group $(ldd /usr/sbin/dnsmasq | grep -o '/[^ ]*') |
	podman import --change 'ENTRYPOINT ["/usr/sbin/dnsmasq", "--pid-file"]' - resolver`

// hostQuery asks for the TXT record of host.internal.
const hostQuery = "\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x04host\x08internal\x00\x00\x10\x00\x01"

// The guide's clients recover from a move and from a crash, in a cluster whose witness is the release image.
func TestLongContainerGuide(t *testing.T) {
	s := formForGuide(t)
	first, second := s.hosts[0], s.hosts[1]
	s.each(func(h *host) { h.run(interactiveShell + installPodman) })
	s.moveWitnessIntoContainer(s.hosts[2])
	for _, h := range []*host{first, second} {
		h.run(interactiveShell + buildResolver)
	}
	s.page("docs/guides/containers.md").follow()

	streams := []net.Conn{s.dialResolver(first.Do, "udp"), s.dialResolver(second.Do, "udp"), s.dialResolver(s.Lab.Client.Do, "udp")}
	s.expectAnswersFrom(first, streams...)
	waiting := s.dialResolver(s.Lab.Client.Do, "tcp")
	first.run("vipctl move dns host2")
	s.expectReset(waiting, time.Second)
	s.expectAnswersFrom(second, streams...)

	waiting = s.dialResolver(s.Lab.Client.Do, "tcp")
	time.Sleep(2 * time.Second) // The holder lists its connections once per second.
	second.powerOff()
	s.expectReset(waiting, maxFailoverDowntime+time.Second)
	s.expectAnswersFrom(first, streams[0], streams[2])
}

// moveWitnessIntoContainer follows docs/two-hosts.md.
func (s *scenario) moveWitnessIntoContainer(h *host) {
	s.Helper()
	release := newReleaser(s.T).checkout("HEAD")
	release.make("release", "VERSION="+firstVersion, "ARCHS="+runtime.GOARCH)
	image := filepath.Join(release.dir, "bin/release/vipd-"+firstVersion+"-oci.tar")
	init, err := h.init()
	s.Must(err)
	s.Must(exec.Command("cp", image, "/proc/"+init+"/root/").Run())

	h.run("vipctl leave --force && systemctl disable --now vipd")
	printed := s.hosts[0].run("vipctl witness " + h.own)
	command := regexp.MustCompile(`(?s)docker run .* --advertise \S+`).FindString(printed)
	h.run(interactiveShell + "podman load --input /" + filepath.Base(image) + "\n" + strings.Replace(command, "docker", "podman", 1))
	s.hosts[0].expect("vipctl status || true", regexp.MustCompile(`(?m)^witness +witness +.*alive`))
	s.hosts[0].run("vipctl status --wait")
}

// dialResolver opens a socket in a namespace. It sends no keepalives.
func (s *scenario) dialResolver(in func(func() error) error, network string) (conn net.Conn) {
	s.Helper()
	s.Must(in(func() (err error) {
		dialer := net.Dialer{KeepAlive: -1}
		conn, err = dialer.DialContext(s.Wait(), network, net.JoinHostPort(virtual.String(), "53"))
		return err
	}))
	s.Cleanup(func() { conn.Close() })
	return conn
}

// expectAnswersFrom keeps sending on each socket, as a stream does, until a host's container has replied.
func (s *scenario) expectAnswersFrom(h *host, streams ...net.Conn) {
	s.Helper()
	answer := make([]byte, 512)
	for _, conn := range streams {
		for deadline := time.Now().Add(time.Second); ; {
			_, _ = conn.Write([]byte(hostQuery)) // A lost query shows as a missing answer.
			s.Must(conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond)))
			if n, _ := conn.Read(answer); strings.HasSuffix(string(answer[:n]), h.Name) {
				break
			}
			if time.Now().After(deadline) {
				s.Fatalf("the stream from %s does not reach %s", conn.LocalAddr(), h)
			}
		}
	}
}

func (s *scenario) expectReset(conn net.Conn, limit time.Duration) {
	s.Helper()
	s.Must(conn.SetReadDeadline(time.Now().Add(limit)))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		s.Errorf("the waiting client got %v, want a reset within %v", err, limit)
	}
}
