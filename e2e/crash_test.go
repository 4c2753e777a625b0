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
	killedRounds = flag.Int("killed.rounds", 0, "change the members so often, and kill a daemon each time; 0: a few")
	killedSeed   = flag.Uint64("killed.seed", 1, "what is drawn in these rounds")
	killedOnly   = flag.String("killed.only", "", "the changes that are drawn, separated by commas; empty: all")
)

// againLimit is the timeout for repeating an interrupted command. A failed node votes again after at least ten seconds.
const againLimit = 60 * time.Second

// tour is a cluster whose members change again and again, while daemons are killed.
type tour struct {
	*scenario
	watch *watch // nil: nobody is
	rand  *rand.Rand
	// wanted are the expected members with their roles.
	wanted map[string]state.Role
	limit  int             // of voters; 0: as usual
	keeps  int             // that many members are needed for one to go
	moved  map[string]bool // those that listen on their second address
}

// change is one kind of change of the members.
type change struct {
	name string
	// lasts is the approximate duration. The daemon is killed within that time.
	lasts time.Duration
	// fewer means that the change removes a vote, so that another failure may cost the majority.
	fewer bool
	// pick chooses the node to change and prepares the change. Nil: the change is impossible now.
	pick func(*tour) *harness.Node
	// via chooses the node that gets the command; nil: the node that changes.
	via func(*tour, *harness.Node) *harness.Node
	// begin sends the command. It is sent again after an interruption.
	begin func(*tour, *harness.Node, *harness.Node) func(context.Context) error
	// after updates wanted.
	after func(*tour, *harness.Node)
}

// round chooses a change, interrupts it with kill -9, starts the killed daemon, and repeats the command.
func (u *tour) round(c change) {
	u.Helper()
	holder := ""
	if u.watch != nil {
		holder = u.holder("web").Name
	}
	n := c.pick(u)
	if n == nil {
		return
	}
	via := n
	if c.via != nil {
		via = c.via(u, n)
	}
	do := c.begin(u, n, via)
	whom, victim := u.victim(n, via)
	r := u.rand.Float64()
	moment := time.Duration(r * r * float64(c.lasts)) // more often early, for some machines are fast
	u.step("%s of %s, by a command on %s; %s, %s, is killed after %v", c.name, n, via, victim, whom, moment.Round(time.Millisecond))
	voters, at := u.voters(), time.Now()
	first := make(chan error, 1)
	go func() { first <- do(u.Within(againLimit)) }()
	<-time.After(moment)
	u.Must(victim.Kill())
	u.Must(victim.Start(u.Wait()))
	u.again(c, do, <-first)
	c.after(u, n)
	u.settled()
	u.step("%s of %s is done after %.1f s", c.name, n, time.Since(at).Seconds())
	if least := min(voters, u.voters()); u.watch != nil && least > 2 && (voters > 3 || !c.fewer) {
		longest := u.watch.shorter(web4, at, failoverLimit)
		if holder != victim.Name && holder != n.Name && longest > undisturbedLimit {
			u.Logf("NOTE: the holder was none of those, and %s was silent for %v", web4, longest)
		}
	}
}

// victim chooses the daemon to kill.
func (u *tour) victim(n, via *harness.Node) (whom string, victim *harness.Node) {
	switch pick := u.rand.IntN(3); {
	case pick == 0 && len(u.wanted) > 0:
		ctx, cancel := context.WithTimeout(u.Context(), 5*time.Second)
		defer cancel()
		if leader, err := u.Leader(ctx); err == nil {
			return "the leader", leader
		}
		fallthrough
	case pick == 1 && n.Running():
		return "which changes", n
	}
	return "where the command is given", via
}

// again repeats an interrupted command until it succeeds.
func (u *tour) again(c change, do func(context.Context) error, err error) {
	u.Helper()
	u.Logf("first: %v", err)
	end, said := time.Now().Add(againLimit), ""
	for err = do(u.Within(againLimit)); err != nil; err = do(u.Within(againLimit)) {
		if err.Error() != said {
			said = err.Error()
			u.Logf("again: %v", err)
		}
		if time.Now().After(end) {
			u.Fatalf("%s never succeeds: %v", c.name, err)
		}
		<-time.After(300 * time.Millisecond) // as people do
	}
}

func (u *tour) step(format string, args ...any) {
	u.Helper()
	if u.watch != nil {
		u.watch.step(format, args...)
	} else {
		u.Logf(format, args...)
	}
}

// members returns the nodes that are members, in order. others returns the remaining nodes.
func (u *tour) members() (members, others []*harness.Node) {
	for _, n := range u.Nodes {
		if _, is := u.wanted[n.Name]; is {
			members = append(members, n)
		} else {
			others = append(others, n)
		}
	}
	return members, others
}

// any returns a random node, or nil if there is none.
func (u *tour) any(nodes []*harness.Node) *harness.Node {
	if len(nodes) == 0 {
		return nil
	}
	return nodes[u.rand.IntN(len(nodes))]
}

// another returns a random member other than a node.
func (u *tour) another(n *harness.Node) *harness.Node {
	members, _ := u.members()
	return u.any(slices.DeleteFunc(members, func(m *harness.Node) bool { return m == n }))
}

// voters returns the expected number of voters.
func (u *tour) voters() int {
	able := 0
	for _, role := range u.wanted {
		if role != state.Learner {
			able++
		}
	}
	return wantedVoters(able, u.limit)
}

// draw chooses a random change, or the requested one.
func (u *tour) draw(all []change) change {
	if only := strings.Split(*killedOnly, ","); *killedOnly != "" {
		some := slices.DeleteFunc(slices.Clone(all), func(c change) bool { return !slices.Contains(only, c.name) })
		if len(some) > 0 && u.rand.IntN(3) > 0 {
			return some[u.rand.IntN(len(some))]
		}
	}
	return all[u.rand.IntN(len(all))]
}

// A cluster with one node is created, restored from the backup of another one, and dissolved. A daemon is killed during
// each change.
func TestKilledWhileFounded(t *testing.T) {
	t.Parallel()
	u := &tour{scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 1, Standalone: true})), wanted: map[string]state.Role{}}
	u.rand = rand.New(rand.NewPCG(*killedSeed, 1))
	rounds := *killedRounds
	if rounds == 0 {
		rounds = 1
	}
	for range rounds {
		for _, c := range alone {
			u.round(c)
		}
	}
}

// A cluster grows from one node to three, and shrinks again. A failure may cost the majority until the next start.
func TestKilledWhileFew(t *testing.T) {
	t.Parallel()
	if *killedRounds == 0 {
		t.Skip("-killed.rounds says how many")
	}
	u := &tour{scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 3, Standalone: true})), wanted: map[string]state.Role{}, keeps: 2}
	u.rand = rand.New(rand.NewPCG(*killedSeed, 2))
	_, err := api.Call(u.Wait(), u.Nodes[0].Client, api.InitRequest{})
	u.Must(err)
	u.apply(web)
	u.wanted["node1"] = state.Auto
	for range *killedRounds {
		u.round(changeNamed("join"))
		u.round(changeNamed("join"))
		u.round(changeNamed([]string{"leave", "remove", "secret rotate", "restore", "recover", "rejoin of one that was wiped"}[u.rand.IntN(6)]))
		for len(u.wanted) > 1 {
			u.round(changeNamed("leave"))
		}
	}
}

func changeNamed(name string) change {
	return together[slices.IndexFunc(together, func(c change) bool { return c.name == name })]
}

// Members join, leave and change their role. A daemon is killed during each change.
func TestKilledWhileMembersChange(t *testing.T) {
	t.Parallel()
	rounds := *killedRounds
	if rounds == 0 {
		t.Skip("-killed.rounds says how many")
	}
	u := &tour{scenario: newScenario(t, harness.New(t, harness.Options{Nodes: 5})), wanted: map[string]state.Role{}, moved: map[string]bool{}, keeps: 4}
	u.rand = rand.New(rand.NewPCG(*killedSeed, 0))
	for _, n := range u.Nodes {
		u.wanted[n.Name] = state.Auto
		u.ip(n, "addr", "add", second(n)+"/24", "dev", "eth0")
	}
	u.apply(web, harness.Group("db", "10.9.0.60"))
	u.watch = u.scenario.watch(web4)
	u.settled()
	for range rounds {
		u.round(u.draw(together))
	}
	t.Logf("at the end: %v", slices.Sorted(maps.Keys(u.wanted)))
}

// settled waits until the status of every node is correct, and the members are as expected.
func (u *tour) settled() {
	u.Helper()
	ctx := u.Within(againLimit)
	u.Must(harness.Await(ctx, fmt.Sprintf("status tells what is wanted, %v (limit %d)", u.wanted, u.limit), func(ctx context.Context) error {
		return u.truth(ctx)
	}))
}
