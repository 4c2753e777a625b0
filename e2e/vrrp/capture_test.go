package vrrp

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"vipd/e2e/lab"
)

// capture is a tshark process that records every VRRP advert on a host's segment.
type capture struct {
	*scenario
	file    string
	process *lab.Process
}

// captureOn starts a capture on a host. It returns nil if tshark is not installed.
func (s *scenario) captureOn(h *lab.Host) *capture {
	s.Helper()
	program, err := exec.LookPath("tshark")
	if err != nil && os.Getenv("CI") == "true" {
		s.Fatalf("needs tshark: %v", err)
	} else if err != nil {
		s.Logf("not validating packets without tshark: %v", err)
		return nil
	}
	c := &capture{scenario: s, file: filepath.Join(h.Dir, "adverts.pcapng")}
	c.process, err = h.Start(lab.Spec{Name: "tshark", Path: program,
		Args: []string{"-q", "-i", "eth0", "-f", "ip proto 112 or ip6 proto 112", "-w", c.file}})
	s.Must(err)
	s.Await("tshark captures", func(context.Context) error {
		if log := c.process.Log(4 << 10); !strings.Contains(log, "Capturing on") {
			return errors.New(log)
		}
		return nil
	})
	return c
}

// validate decodes the capture with tshark. It requires adverts from the cluster, and no malformed packets, bad checksums
// or expert warnings.
func (c *capture) validate() {
	if c == nil {
		return
	}
	c.Helper()
	if err := c.process.Terminate(c.Wait()); err != nil {
		c.Logf("tshark: %v", err)
	}
	out, err := exec.Command(c.process.Spec.Path, "-n", "-r", c.file, "-o", "ip.check_checksum:TRUE",
		"-T", "fields", "-E", "separator=|",
		"-e", "vrrp.checksum.status", "-e", "_ws.expert.message", "-e", "vrrp.prio").Output()
	c.Must(err)
	packets, cluster := 0, 0
	for line := range strings.Lines(string(out)) {
		packets++
		// Newer versions of tshark print the name of status 1.
		line = strings.Replace(strings.TrimSpace(line), "Good|", "1|", 1)
		if !strings.HasPrefix(line, "1||") {
			c.Errorf("advert %d: checksum|warning|priority = %s", packets, line)
		}
		if strings.HasSuffix(line, "|100") {
			cluster++
		}
	}
	c.Logf("tshark decoded %d adverts, %d of them from the cluster", packets, cluster)
	if cluster == 0 {
		c.Errorf("none of the %d adverts came from the cluster", packets)
	}
}
