package consensus

import (
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"vipd/cluster/loop"
)

// Raft's timeouts. An election takes one to three seconds: nobody waits for a leader but commands, and hosts that have just booted.
const (
	heartbeat        = time.Second      // a voter that hears no leader for so long stands for election; a leader that hears no majority resigns
	election         = 3 * time.Second  // a candidate waits that long for votes, which several slow disks have to write one after the other
	learnerHeartbeat = 10 * time.Second // a learner that hears no leader for so long forgets it
)

// followRole has Raft wait for heartbeats as long as this node's role needs, until the node closes.
func (n *Node) followRole() {
	loop.Run(n.transport.closing, loop.Subscribe(n.log.grown.Later(), n.Commits().Later(), n.Elections()), func() time.Duration {
		timeout := heartbeat
		if slices.ContainsFunc(n.configuration().Servers, func(s raft.Server) bool { return string(s.ID) == n.options.Name && s.Suffrage != raft.Voter }) {
			timeout = learnerHeartbeat
		}
		_ = n.reconfigure(func(c *raft.ReloadableConfig) {
			c.HeartbeatTimeout, c.ElectionTimeout = timeout, max(timeout, election)
		}) // they are valid
		return time.Hour
	})
}

// reconfigure changes some of Raft's settings.
func (n *Node) reconfigure(change func(*raft.ReloadableConfig)) error {
	n.reconfiguring.Lock()
	defer n.reconfiguring.Unlock()
	c := n.raft().ReloadableConfig()
	change(&c)
	return n.raft().ReloadConfig(c)
}

// writeTime is how much longer than a connection a call may take, since the peer writes to its disk before it answers.
const writeTime = 10 * time.Second

// slowConn is a connection whose deadlines allow for the peer's disk.
type slowConn struct {
	net.Conn
	release func() bool // nobody has to close the connection any more
}

// Close implements net.Conn.
func (c slowConn) Close() error {
	c.release()
	return c.Conn.Close()
}

// SetDeadline implements net.Conn.
func (c slowConn) SetDeadline(t time.Time) error { return c.Conn.SetDeadline(t.Add(writeTime)) }
