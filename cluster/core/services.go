package core

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"vipd/cluster/core/consensus"
	"vipd/cluster/core/lease"
	"vipd/cluster/core/link"
	"vipd/cluster/core/proposer"
	"vipd/cluster/core/state"
	"vipd/cluster/core/wire"
	"vipd/cluster/loop"
	"vipd/cluster/platform"
	"vipd/cluster/script"
	"vipd/cluster/uptime"
	"vipd/vip"
	"vipd/vip/announce"
)

// Services is everything that the core offers to the control tier. No sequence of calls, with any arguments and at any
// time, can cause split brain; the worst result is an outage. The simulator tests that by replacing the control tier with
// an adversary that calls every method of every interface here.
//
// The one obligation of a caller is not to modify what it is given: states, maps and slices are shared.
type Services struct {
	Self      state.Identity
	ClusterID string
	// Listen has the addresses on which this node listens.
	Listen []netip.Addr
	// Inherited are the addresses that the previous process guarded, sorted.
	Inherited []netip.Addr
	// Adopted reports whether this process has taken over addresses under a restart-hold.
	Adopted bool

	Raft        Raft
	Log         Log
	Voters      Voters
	Lease       Lease
	Voter       Voter
	Renewals    Renewals
	RestartHold RestartHold
	Gate        Gate
	Fence       Fence
	Server      Server
	Scripts     script.Executor // see [lease.Hooks]
	Units       Units
	Systemd     platform.Systemd
	Prepared    Prepared
	Fallback    Fallback
	Host        Host
	Disk        Disk
	Network     Network
	Progress    Progress

	GateChanged     *loop.Topic // see [lease.Gate]
	Refreshed       *loop.Topic // see [lease.Server.Refreshed]
	ProgressChanged *loop.Topic // see [progress.Tracker]
	DiskChanged     *loop.Topic // the disk has failed
	LinksChanged    *loop.Topic // see [mesh.Links]
}

// Raft reads this node's part in Raft, and moves leadership; see [consensus.Node].
type Raft interface {
	consensus.Replica
	Term() uint64
	Barrier(timeout time.Duration) error
	ConfirmLeadership(context.Context) error
	Servers() map[string]state.Role
	Reaches(peer string) bool
	SharesLog(peer string) bool
	Transfer(ctx context.Context, voter string) error
}

// Log commits commands, like [proposer.Proposer], but only those that are [state.Command.IsAdvisory].
type Log interface {
	consensus.Proposer
	CommitHere(context.Context, state.Command) error
}

// Voters changes Raft's configuration as far as that is safe; see [membership.Configuration].
type Voters interface {
	MayChangeVoters() bool
	MayHaveExtendedLease(node string) bool
	AddLearner(name string) error
	Promote(name string) error
	Demote(name string) error
	Remove(name string) error
}

// Lease asks the voters for addresses, and describes the lease; see [lease.Lease].
type Lease interface {
	Claim([]lease.Want)
	MarkUsed([]netip.Addr)
	Challenged() map[netip.Addr]bool
	Status() lease.Status
	Changes() *loop.Topic
	HasLease() bool
	SinceLeaseExpiry() time.Duration
}

// Voter describes this node's voter; see [lease.Voter].
type Voter interface {
	Status() lease.VoterStatus
}

// Renewals says when the other nodes have renewed their leases; see [lease.Renewals].
type Renewals interface {
	SinceLastRenewal(node string) time.Duration
	VoterLongerThan(time.Duration) bool
	MaxDowntime(node string) time.Duration
}

// RestartHold says whether addresses stay during a restart; see [lease.RestartHold].
type RestartHold interface {
	Kept() bool
	AdoptionPending() bool
}

// Gate says what this host may serve; see [lease.Gate].
type Gate interface {
	Granted() map[netip.Addr]lease.Grant
	Permits(ip netip.Addr, withoutLease bool) bool
	Deadline() uptime.Instant
}

// Fence describes the kernel's packet filter; see [lease.Fence].
type Fence interface {
	Serves(ip netip.Addr) bool
	Enforced() bool
	Status() lease.FenceStatus
}

// Server puts permitted addresses on the host; see [lease.Server].
type Server interface {
	Serve(wanted []vip.Address) lease.Update
	Withheld() (addresses map[netip.Addr]bool, ok bool)
	Recheck()
	OnHost() []vip.Address
	Announce([]vip.Address)
	Conflicts() []announce.Conflict
}

// Units lets the groups' services run; see [lease.Units].
type Units interface {
	Permit(unit string) error
	Revoke(unit string) error
	Permitted() map[string]lease.UnitPermit
}

// Prepared keeps the groups whose release script is still to run, across a crash or a power failure.
type Prepared interface {
	Load() ([]*state.Group, error)
	Save([]*state.Group) error
}

// Fallback lets the groups that permit it pass without a lease; see [lease.Fallback].
type Fallback interface {
	AllowWithoutLease(groups []string)
	EndWithoutLease()
	HoldsWithoutLease() bool
}

// Host reads the host's network configuration; see [platform.Addresses].
type Host interface {
	Foreign() ([]vip.Address, error)
	Interfaces() (map[string]vip.Interface, error)
	Gateways() ([]netip.Addr, error)
	Watch(ctx context.Context, changed chan<- struct{}) error
}

// Disk describes the disk of the data directory.
type Disk interface {
	Status() DiskStatus
}

// Network sends datagrams or drops them, and knows the links that they take.
type Network interface {
	// SendReport sends a health report to all other members.
	SendReport(wire.Report)
	// SendReportTo sends a health report to the named members.
	SendReportTo(nodes []string, report wire.Report)
	// Silence drops this node's outgoing renewals and reports, or stops doing so. To its peers, a silent node looks like one
	// that has failed, except that it still votes and grants leases.
	Silence(bool)
	// UseFrames adds frame links to the IP links; see [mesh.Gossip.UseFrames].
	UseFrames(interfaces []string, neighbors []link.Neighbor) error
	// Links describes the links to the other members; see [mesh.Links.Status].
	Links() []link.Status
}

// Progress says how far the members have come; see [progress.Tracker].
type Progress interface {
	GuardedByAll(view *state.State, specIndex uint64) bool
}

// Services returns what the core offers to the control tier. Call it before Run.
func (c *Core) Services() Services {
	return Services{
		Self:            c.Self,
		ClusterID:       c.Identity.ClusterID,
		Listen:          c.options.Addresses(),
		Inherited:       c.host.GuardFile.Get().Addresses,
		Adopted:         c.RestartHold.Adopted != nil,
		Raft:            c.Raft,
		Log:             advisoryLog{c.Proposer},
		Voters:          c.configuration,
		Lease:           c.Lease,
		Voter:           c.Voter,
		Renewals:        c.Voter.Renewals,
		RestartHold:     c,
		Gate:            c.Gate,
		Fence:           c.Gate.Fence,
		Server:          c.server,
		Scripts:         lease.Hooks{Executor: c.options.Programs, Lease: c.Lease, Will: c.will, View: c.View},
		Units:           &lease.Units{Permits: c.options.Permits, Lease: c.Lease, View: c.View},
		Systemd:         c.options.Systemd,
		Prepared:        preparedFile{c.options.Dir},
		Fallback:        lease.Fallback{Clock: c.Clock, Gate: c.Gate, View: c.View, Status: c.Lease.Status},
		Host:            c.host.Addresses,
		Disk:            c.disk,
		Network:         network{c},
		Progress:        c.Progress,
		GateChanged:     &c.Gate.Changed,
		Refreshed:       c.server.Refreshed(),
		ProgressChanged: &c.Progress.Changed,
		DiskChanged:     &c.disk.changed,
		LinksChanged:    &c.Gossip.Links.Changed,
	}
}

// advisoryLog implements Log.
type advisoryLog struct{ proposer *proposer.Proposer }

func (l advisoryLog) Propose(ctx context.Context, cmd state.Command) (state.Result, error) {
	if err := checkAdvisory(cmd); err != nil {
		return state.Result{}, err
	}
	return l.proposer.Propose(ctx, cmd)
}

func (l advisoryLog) CommitHere(ctx context.Context, cmd state.Command) error {
	if err := checkAdvisory(cmd); err != nil {
		return err
	}
	return l.proposer.CommitHere(ctx, cmd)
}

func checkAdvisory(cmd state.Command) error {
	if !cmd.IsAdvisory() {
		return fmt.Errorf("%w command %q: only the core or an operator may propose it", state.ErrInvalid, cmd.Name())
	}
	return nil
}
