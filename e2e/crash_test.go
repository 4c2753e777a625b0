package e2e

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"vipd/cluster/api"
	"vipd/cluster/state"
	"vipd/e2e/harness"
)

// For more rounds than in a normal run, use -killed.rounds=40 -killed.seed=7.
var (
	killedRounds = flag.Int("killed.rounds", 0, "number of membership changes to interrupt with SIGKILL; 0 runs a few")
	killedSeed   = flag.Uint64("killed.seed", 1, "random seed")
	killedOnly   = flag.String("killed.only", "", "comma-separated names of the changes to prefer; empty for all")
)

// retryTimeout is the timeout for repeating an interrupted command. A failed node votes again after at least ten seconds.
const retryTimeout = 60 * time.Second

// crashTest is a cluster that goes through a series of membership changes, each interrupted by a crash.
type crashTest struct {
	*scenario
	watch *watch // nil if no client is watching
	rand  *rand.Rand
	// wanted maps each expected member to its role.
	wanted     map[string]state.Role
	limit      int             // the voter limit; 0 for the default
	minMembers int             // the minimum number of members for one to be removed
	moved      map[string]bool // the nodes that listen on their second address
}

// change is one kind of membership change.
type change struct {
	name string
	// duration is the approximate duration. The daemon is killed within that time.
	duration time.Duration
	// removesVoter means that the change removes a voter, so that one more failure may cost quorum.
	removesVoter bool
	// pick chooses the node to change and prepares the change. It returns nil if the change is not possible now.
	pick func(*crashTest) *harness.Node
	// via chooses the node that receives the command. If via is nil, that is the picked node.
	via func(*crashTest, *harness.Node) *harness.Node
	// begin returns the command, which is repeated after an interruption.
	begin func(*crashTest, *harness.Node, *harness.Node) func(context.Context) error
	// after updates wanted.
	after func(*crashTest, *harness.Node)
}

// round chooses a change, interrupts it with kill -9, starts the killed daemon, and repeats the command.
func (ct *crashTest) round(c change) {
	ct.Helper()
	holder := ""
	if ct.watch != nil {
		holder = ct.holder("web").Name
	}
	n := c.pick(ct)
	if n == nil {
		return
	}
	via := n
	if c.via != nil {
		via = c.via(ct, n)
	}
	do := c.begin(ct, n, via)
	description, victim := ct.victim(n, via)
	r := ct.rand.Float64()
	moment := time.Duration(r * r * float64(c.duration)) // Favour early moments, because a fast machine finishes early.
	ct.step("%s of %s, by a command on %s; %s, %s, is killed after %v",
		c.name, n, via, victim, description, moment.Round(time.Millisecond))
	voters, at := ct.voters(), time.Now()
	first := make(chan error, 1)
	go func() { first <- do(ct.Within(retryTimeout)) }()
	<-time.After(moment)
	ct.Must(victim.Kill())
	ct.Must(victim.Start(ct.Wait()))
	ct.retry(c, do, <-first)
	c.after(ct, n)
	ct.awaitSettled()
	ct.step("%s of %s is done after %.1f s", c.name, n, time.Since(at).Seconds())
	minVoters := min(voters, ct.voters())
	survivesCrash := minVoters > 2 && (voters > 3 || !c.removesVoter)
	if ct.watch != nil && survivesCrash {
		longest := ct.watch.checkDowntime(web4, at, failoverLimit)
		if holder != victim.Name && holder != n.Name && longest > undisturbedLimit {
			ct.Logf("NOTE: %s was down for %v, although its holder was not involved", web4, longest)
		}
	}
}

// victim chooses the daemon to kill.
func (ct *crashTest) victim(n, via *harness.Node) (description string, victim *harness.Node) {
	switch pick := ct.rand.IntN(3); {
	case pick == 0 && len(ct.wanted) > 0:
		ctx, cancel := context.WithTimeout(ct.Context(), 5*time.Second)
		defer cancel()
		if leader, err := ct.Leader(ctx); err == nil {
			return "the leader", leader
		}
		fallthrough
	case pick == 1 && n.Running():
		return "the changed node", n
	}
	return "the node that got the command", via
}

// retry repeats an interrupted command until it succeeds.
func (ct *crashTest) retry(c change, do func(context.Context) error, err error) {
	ct.Helper()
	ct.Logf("first attempt: %v", err)
	deadline := time.Now().Add(retryTimeout)
	lastError := ""
	for err = do(ct.Within(retryTimeout)); err != nil; err = do(ct.Within(retryTimeout)) {
		if err.Error() != lastError {
			lastError = err.Error()
			ct.Logf("retry: %v", err)
		}
		if time.Now().After(deadline) {
			ct.Fatalf("%s never succeeds: %v", c.name, err)
		}
		<-time.After(300 * time.Millisecond) // Retry at about the pace of an operator.
	}
}

func (ct *crashTest) step(format string, args ...any) {
	ct.Helper()
	if ct.watch != nil {
		ct.watch.step(format, args...)
	} else {
		ct.Logf(format, args...)
	}
}

// members splits the nodes into the expected members and all others.
func (ct *crashTest) members() (members, others []*harness.Node) {
	for _, n := range ct.Nodes {
		if _, ok := ct.wanted[n.Name]; ok {
			members = append(members, n)
		} else {
			others = append(others, n)
		}
	}
	return members, others
}

// random returns a random node, or nil if there is none.
func (ct *crashTest) random(nodes []*harness.Node) *harness.Node {
	if len(nodes) == 0 {
		return nil
	}
	return nodes[ct.rand.IntN(len(nodes))]
}

func (ct *crashTest) randomMember() *harness.Node {
	members, _ := ct.members()
	return ct.random(members)
}

func (ct *crashTest) randomNonMember() *harness.Node {
	_, others := ct.members()
	return ct.random(others)
}

// another returns a random member other than a node.
func (ct *crashTest) another(n *harness.Node) *harness.Node {
	members, _ := ct.members()
	return ct.random(slices.DeleteFunc(members, func(m *harness.Node) bool { return m == n }))
}

// voters returns the expected number of voters.
func (ct *crashTest) voters() int {
	able := 0
	for _, role := range ct.wanted {
		if role != state.Learner {
			able++
		}
	}
	return wantedVoters(able, ct.limit)
}

// draw chooses a random change, or the requested one.
func (ct *crashTest) draw(all []change) change {
	if only := strings.Split(*killedOnly, ","); *killedOnly != "" {
		some := slices.DeleteFunc(slices.Clone(all), func(c change) bool { return !slices.Contains(only, c.name) })
		if len(some) > 0 && ct.rand.IntN(3) > 0 {
			return some[ct.rand.IntN(len(some))]
		}
	}
	return all[ct.rand.IntN(len(all))]
}

// A cluster with one node is created, restored from the backup of another one, and dissolved. A daemon is killed during
// each change.
func TestKilledDuringBootstrap(t *testing.T) {
	t.Parallel()
	ct := &crashTest{
		scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 1, Standalone: true})),
		wanted:   map[string]state.Role{},
	}
	ct.rand = rand.New(rand.NewPCG(*killedSeed, 1))
	rounds := *killedRounds
	if rounds == 0 {
		rounds = 1
	}
	for range rounds {
		for _, c := range singleNodeChanges {
			ct.round(c)
		}
	}
}

// A cluster grows from one node to three, and shrinks again. A failure may cost the majority until the next start.
func TestKilledInSmallCluster(t *testing.T) {
	t.Parallel()
	if *killedRounds == 0 {
		t.Skip("set -killed.rounds to run this test")
	}
	ct := &crashTest{
		scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true})),
		wanted:   map[string]state.Role{}, minMembers: 2,
	}
	ct.rand = rand.New(rand.NewPCG(*killedSeed, 2))
	_, err := api.Call(ct.Wait(), ct.Nodes[0].Client, api.InitRequest{})
	ct.Must(err)
	ct.apply(web)
	ct.wanted["node1"] = state.Auto
	for range *killedRounds {
		ct.round(changeNamed("join"))
		ct.round(changeNamed("join"))
		names := []string{"leave", "remove", "secret rotate", "restore", "recover", "rejoin after a wipe"}
		ct.round(changeNamed(names[ct.rand.IntN(len(names))]))
		for len(ct.wanted) > 1 {
			ct.round(changeNamed("leave"))
		}
	}
}

func changeNamed(name string) change {
	return clusterChanges[slices.IndexFunc(clusterChanges, func(c change) bool { return c.name == name })]
}

// Members join, leave and change their role. A daemon is killed during each change.
func TestKilledWhileMembersChange(t *testing.T) {
	t.Parallel()
	rounds := *killedRounds
	if rounds == 0 {
		t.Skip("set -killed.rounds to run this test")
	}
	ct := &crashTest{
		scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 5})), wanted: map[string]state.Role{},
		moved: map[string]bool{}, minMembers: 4,
	}
	ct.rand = rand.New(rand.NewPCG(*killedSeed, 0))
	for _, n := range ct.Nodes {
		ct.wanted[n.Name] = state.Auto
		ct.ip(n, "addr", "add", secondAddress(n)+"/24", "dev", "eth0")
	}
	ct.apply(web, harness.Group("db", "10.9.0.60"))
	ct.watch = ct.scenario.watch(web4)
	ct.awaitSettled()
	for range rounds {
		ct.round(ct.draw(clusterChanges))
	}
	t.Logf("at the end: %v", slices.Sorted(maps.Keys(ct.wanted)))
}

// awaitSettled waits until the status of every node is correct, and the members are as expected.
func (ct *crashTest) awaitSettled() {
	ct.Helper()
	ctx := ct.Within(retryTimeout)
	what := fmt.Sprintf("the status shows the members %v (voter limit %d)", ct.wanted, ct.limit)
	ct.Must(harness.Await(ctx, what, ct.checkInvariants))
}
