package placement

import (
	"fmt"
	"testing"
	"time"

	"vipd/cluster/core/state"
)

// large returns a healthy cluster whose groups and successors are already placed.
func large(t testing.TB, nodes, groups int) (*state.State, Health) {
	t.Helper()
	c := newCluster(nodes)
	for i := range groups {
		c.group(fmt.Sprintf("g%04d", i), "")
	}
	s, h := c.State, c.health
	for {
		cmd := state.Command{Assign: &state.Assign{Moves: Decide(s, h, 0, nil).Moves}}
		if len(cmd.Assign.Moves) == 0 {
			lines := Successors(s, h)
			if len(lines) == 0 {
				return s, h
			}
			cmd = state.Command{SetSuccessors: &state.SetSuccessors{Next: lines}}
		}
		next, result := s.Apply(s.Index+1, cmd)
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		s = next
	}
}

func BenchmarkSteadyState(b *testing.B) {
	for _, size := range [][2]int{{3, 1000}, {20, 200}, {100, 1000}} {
		s, h := large(b, size[0], size[1])
		b.Run(fmt.Sprintf("nodes=%d/groups=%d", size[0], size[1]), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if len(Decide(s, h, time.Second, nil).Moves)+len(Successors(s, h)) > 0 {
					b.Fatal("the cluster is not in a steady state")
				}
			}
		})
	}
}
