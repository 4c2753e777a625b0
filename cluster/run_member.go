package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"vipd/cluster/core"
	"vipd/cluster/core/state"
	"vipd/cluster/core/trust"
	"vipd/cluster/migrate"
	"vipd/cluster/wiring"
	"vipd/storage"
)

// running is a member that has been started.
type running struct {
	*wiring.Member
	cancel context.CancelFunc
	done   chan struct{} // closed when Run and Close have returned
	err    error         // the errors of Run and Close; valid once done is closed
}

// resumeMember starts the member that the data directory belongs to, if any. The caller holds mu.
func (n *Node) resumeMember() error {
	if n.stopping {
		return errStopping
	}
	if err := n.replaceDataDir(); err != nil {
		if n.noteFullDisk(err) {
			return nil
		}
		return err
	}
	id, known, err := n.options.Dir.Identity()
	if err != nil || !known {
		return err
	}
	if id.Node != n.options.Name {
		return fmt.Errorf("this data directory belongs to node %s, but the node file says %s: a node cannot be renamed; "+
			"restore `node: %s`, and to change the name, run `vipctl leave` and join again",
			id.Node, n.options.Name, id.Node)
	}
	// A secret that cannot be parsed is reported when the member is opened.
	if secret, _ := trust.SecretFromBytes(id.Secret); secret.IsForWitness() && !n.options.Witness {
		return errors.New("this data directory belongs to a witness: restore `witness: true` in the node file, " +
			"and to make this node a host, run `vipctl leave` before you remove that line")
	}
	if err := migrate.DataDir(n.options.Dir, n.options.Logger); err != nil {
		return n.handleOpenError(id, err)
	}
	if id, _, err = n.options.Dir.Identity(); err != nil {
		return err
	}
	if id.Superseded != "" {
		n.options.Logger.Error("waiting", "error", (&core.SupersededError{By: id.Superseded}).Error())
		n.setInactive(id)
		return nil
	}
	if n.options.Dir.InRecoveryMode() {
		n.options.Logger.Warn("waiting", "error", n.inactiveError(id))
		n.setInactive(id)
		return nil
	}
	if id.Recovers != "" {
		if err := n.recoveryDisk().Resume(id); err != nil {
			return fmt.Errorf("continue an interrupted recovery: %w", err)
		}
		id.Recovers = ""
	}
	m, err := wiring.Open(n.options, id, nil)
	if err != nil {
		return n.handleOpenError(id, err)
	}
	n.blocked.Store(nil)
	n.launch(m)
	return nil
}

// setInactive records that the node runs no member until an operator acts. The caller holds mu.
func (n *Node) setInactive(id storage.Identity) {
	n.blocked.Store(nil)
	n.inactive = &id
}

// handleOpenError returns the error that kept a member from starting, unless the node can rejoin or wait instead. The caller
// holds mu.
func (n *Node) handleOpenError(id storage.Identity, err error) error {
	if errors.Is(err, storage.ErrDamaged) && hasOtherMembers(id) {
		n.options.Logger.Error("this node's data is damaged; rejoining the cluster with a new data directory",
			"error", err)
		n.planReplacement(id)
		return n.resumeMember()
	}
	if n.noteFullDisk(err) {
		return nil
	}
	return err
}

// inactiveError explains why a node with this identity runs no member.
func (n *Node) inactiveError(id storage.Identity) error {
	if id.Superseded != "" {
		return &core.SupersededError{By: id.Superseded}
	}
	return fmt.Errorf("this node is in recovery mode: run `vipctl recover` on one host and `vipctl join` on the others, "+
		"or delete %s and restart vipd", n.options.Dir.RecoveryModeFile())
}

// moveTo restarts the member at another address. Its peers learn of that as they would after a restart of the daemon.
func (n *Node) moveTo(to netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.options.Listen = to
	n.restart()
}

// restart stops the member and starts it again, at its new address. The caller holds mu.
func (n *Node) restart() {
	err := n.stopMember()
	if err == nil {
		err = n.resumeMember()
	}
	if err != nil {
		n.fail(fmt.Errorf("move to %s: %w", n.options.ReachedAt(), err))
	}
}

// isVirtual reports whether an address belongs to a group, as far as this node knows.
func (n *Node) isVirtual(ip netip.Addr) bool {
	m := n.member.Load()
	return m != nil && m.View().GroupOf(ip) != nil
}

// launch runs a member. The caller holds mu.
func (n *Node) launch(m *wiring.Member) {
	ctx, cancel := context.WithCancel(n.memberCtx)
	r := &running{Member: m, cancel: cancel, done: make(chan struct{})}
	n.member.Store(r)
	go func() {
		err := m.Run(ctx)
		r.err = errors.Join(err, m.Close())
		close(r.done)
		if err := n.handleExit(r, err); err != nil {
			n.fail(err)
		}
	}()
}

// stop stops a member cleanly and waits for it. It does nothing for nil.
func (r *running) stop() error {
	if r == nil {
		return nil
	}
	r.cancel()
	<-r.done
	return r.err
}

// current returns the member, or nil.
func (n *Node) current() *wiring.Member {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.member.Load(); r != nil {
		return r.Member
	}
	return nil
}

var errStopping = errors.New("vipd is stopping; repeat the command when it has started again")

var errNotMember = errors.New("this node belongs to no cluster yet; create one with `vipctl init`, or join one with " +
	"`vipctl join -`, which reads what `vipctl token` prints on a member")

// requireMember returns the running member, or an error that tells the operator how to become one.
func (n *Node) requireMember() (*wiring.Member, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch r := n.member.Load(); {
	case r != nil:
		return r.Member, nil
	case n.inactive != nil:
		return nil, n.inactiveError(*n.inactive)
	case n.blocked.Load() != nil:
		return nil, errors.New("this node waits for " + n.blocked.Load().For)
	}
	return nil, errNotMember
}

// startNewMember resets the data directory for a new member and runs that member. With a profile, the member creates a
// new cluster; with nil, it joins an existing one.
func (n *Node) startNewMember(id storage.Identity, profile *state.Profile) (*wiring.Member, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if m := n.member.Load(); m != nil {
		return nil, fmt.Errorf("this node is a member of cluster %s already; leave it first with `vipctl leave`",
			m.Identity.ClusterID)
	}
	if n.stopping {
		return nil, errStopping
	}
	if w := n.blocked.Load(); w != nil {
		return nil, fmt.Errorf("this node is a member of a cluster already, and waits for %s", w.For)
	}
	n.stopDiscovery() // the member needs the port
	// An earlier attempt may have been interrupted.
	if err := errors.Join(n.options.Dir.ForgetCluster(), n.options.Dir.SetLeft(false)); err != nil {
		return nil, err
	}
	id.Listen = n.options.Listen.String() // After a power failure, the daemon may start before the network is up.
	m, err := wiring.Open(n.options, id, profile)
	if err != nil {
		return nil, err
	}
	if err := n.options.Dir.SaveIdentity(id); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	n.inactive = nil
	n.launch(m)
	return m, nil
}

// forgetCluster stops the member and removes the cluster's data.
func (n *Node) forgetCluster() error {
	n.mu.Lock() // held throughout, so that a concurrent join waits for the directory
	defer n.mu.Unlock()
	n.inactive = nil
	return errors.Join(n.stopMember(), n.options.Dir.ForgetCluster())
}

// stopMember stops the member, if any, and waits for it. It cancels a restart-hold, so no address stays behind. The
// caller holds mu.
func (n *Node) stopMember() error {
	r := n.member.Swap(nil)
	if r != nil {
		r.RestartHold.ExtendUntil(0)
	}
	return r.stop()
}

// SetLabels changes this node's labels. They are replicated within a second, or as soon as the leader is reachable.
func (n *Node) SetLabels(labels map[string]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.options.Labels = labels
	if m := n.member.Load(); m != nil {
		m.Joiner.SetLabels(labels)
	}
}

// NoteSignal records a command that arrived as a signal, whose sender is unknown.
func (n *Node) NoteSignal(what string) {
	if m := n.current(); m != nil {
		m.History.RecordCommand(what+" (SIGHUP)", m.Self.Node)
	}
}
