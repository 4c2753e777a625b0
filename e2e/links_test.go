package e2e

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/ethernet"

	"vipd/cluster/api"
	"vipd/cluster/condition"
	"vipd/cmd/vipctl/doctor"
	"vipd/e2e/harness"
	"vipd/e2e/lab"
)

// awaitLinks waits until a node's links to a peer that are up are the given ones, such as "eth0" and "frames on eth1".
func (s *scenario) awaitLinks(n, peer *harness.Node, want ...string) {
	s.Helper()
	s.Await(fmt.Sprintf("the links from %s to %s are %q", n, peer, want), func(context.Context) error {
		var up []string
		for _, l := range s.status(n).Links {
			switch {
			case l.Peer != peer.Name || !l.Up:
			case l.Frames:
				up = append(up, "frames on "+l.Interface)
			default:
				up = append(up, l.Interface)
			}
		}
		if slices.Sort(up); !slices.Equal(up, want) {
			return fmt.Errorf("they are %q", up)
		}
		return nil
	})
}

func (s *scenario) awaitOK() {
	s.Helper()
	for _, n := range s.Nodes {
		s.Await("the status on "+n.Name+" is OK", func(context.Context) error {
			if status := s.status(n); status.Health != api.OK || status.Conditions.Has(condition.RestartHold, "") {
				return fmt.Errorf("it is %s: %s", status.Health, status.Conditions)
			}
			return nil
		})
	}
}

// relisten restarts a node under a restart-hold, with other addresses.
func (s *scenario) relisten(n *harness.Node, ports ...*lab.Port) {
	s.Helper()
	var addresses []string
	for _, p := range ports {
		addresses = append(addresses, p.IPv4.Addr().String())
	}
	file, err := os.ReadFile(n.NodeFile)
	s.Must(err)
	file = regexp.MustCompile(`(?m)^listen: .*`).ReplaceAll(file, []byte("listen: ["+strings.Join(addresses, ", ")+"]"))
	s.Must(os.WriteFile(n.NodeFile, file, 0o644))
	s.restartHold(n)
	s.Must(n.Terminate(s.Wait()))
	s.Must(n.Restart(s.Wait()))
	s.awaitOK()
}

// Without any configuration, a virtual IP does not depend on the cluster's network, even if the hosts' firewalls admit nothing from
// each other on the clients' network, and a client floods it.
func TestManagementSwitchFails(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Backbone: true}))
	s.awaitVoters()
	s.apply(probed(web))
	holder := s.holder("web")
	for _, n := range s.Nodes {
		s.Must(n.Host.Command(s.Wait(), "nft", "add table inet host; add chain inet host in { type filter hook input priority 0; }; "+
			"add rule inet host in iifname eth0 meta l4proto { tcp, udp } th dport 7956-7957 drop").Run())
		for _, peer := range s.Except(n) {
			s.awaitLinks(n, peer, "eth1", "frames on eth0")
		}
	}
	found, _ := s.runDoctor(holder)
	for _, f := range found {
		if f.About == "network" {
			t.Errorf("doctor says: %s", f.Text)
		}
	}
	w := s.watch(web4)
	at := time.Now()

	w.step("the management switch fails")
	for _, n := range s.Nodes {
		s.Must(n.Host.Second.CutCarrier())
	}
	flooding, cancel := context.WithTimeout(s.Context(), time.Second)
	defer cancel()
	s.Must(s.Lab.Client.Do(func() error {
		return floodFrames(func(i int) ([]byte, error) {
			frame := ethernet.Frame{Destination: holder.Host.MAC, Source: forgedMAC(0), EtherType: 0x88b6, Payload: fmt.Appendf(nil, "%99d", i)}
			return frame.MarshalBinary()
		})(flooding)
	}))
	s.awaitStatus(api.Warning, condition.LinkDown, holder.Name)
	metrics, err := api.Call(s.Wait(), holder.Client, api.MetricsRequest{})
	s.Must(err)
	peer := s.Except(holder)[0]
	want := fmt.Sprintf(`vipd_link_up{interface="eth1",local=%q,peer=%q,remote=%q} 0`,
		holder.Host.Second.IPv4.Addr(), peer.Name, peer.Host.Second.IPv4.Addr())
	if !strings.Contains(string(metrics.Text), want) {
		t.Errorf("the metrics lack %s", want)
	}
	w.checkUninterrupted(web4, at)

	w.step("%s dies meanwhile", holder)
	s.Must(holder.Kill())
	w.observe(failoverLimit)
	w.awaitServed("", web4)
	w.checkDowntime(web4, at, failoverLimit)
	for _, n := range s.Nodes {
		s.Must(n.Host.Second.Repair())
	}
	s.Must(holder.Restart(s.Wait()))
	s.awaitOK()
}

// The hosts get a second link and lose their first one while they serve.
func TestLinksChange(t *testing.T) {
	t.Parallel()
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Lab: lab.Options{SecondNetwork: true}}))
	s.awaitVoters()
	quiet := harness.Group("quiet", "10.10.0.50/24") // Its network carries no frames.
	quiet.Interface, quiet.Addresses[0].Interface = "eth1", "eth1"
	s.apply(probed(web), quiet)
	holder := s.holder("web")
	peer := s.Except(holder)[0]
	s.awaitLinks(holder, peer)
	dependsOnOneLink := func() bool {
		found, _ := s.runDoctor(holder)
		return slices.ContainsFunc(found, func(f doctor.Finding) bool { return strings.Contains(f.Text, "also depend on eth0") })
	}
	if !dependsOnOneLink() {
		t.Error("doctor does not name the only link")
	}
	w := s.watch(web4)
	at := time.Now()

	w.step("two hosts get a cable")
	s.relisten(holder, holder.Host.Second, holder.Host.Port)
	s.relisten(peer, peer.Host.Port, peer.Host.Second)
	s.awaitLinks(holder, peer, "eth0", "eth1")
	if dependsOnOneLink() {
		t.Error("the remedy of doctor has not helped")
	}
	if got, _ := netip.ParseAddrPort(s.status(peer).Nodes[slices.Index(s.Nodes, holder)].Address); got.Addr() != holder.Host.Second.IPv4.Addr() {
		t.Errorf("the cluster knows %s by %s", holder, got)
	}

	w.step("the cable fails")
	s.Must(peer.Host.Second.Cut())
	s.awaitStatus(api.Warning, condition.LinkDown, holder.Name)
	s.vipctl(holder, "token")
	s.vipctl(peer, "token")

	w.step("the cable is given up")
	s.Must(peer.Host.Second.Repair())
	s.relisten(holder, holder.Host.Port)
	w.awaitHeld("web", holder, web4)
	w.checkUninterrupted(web4, at)
}
