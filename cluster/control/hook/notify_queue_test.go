package hook

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// In the input, "M5" is MASTER with generation 5, "M0" is MASTER without a token yet, and "." is the end of the running
// scripts. In the output, "<B" is the previous role and "+2" the number of skipped roles.
func TestQueue(t *testing.T) {
	roles := map[byte]role{'M': roleMaster, 'B': roleBackup, 'F': roleFault, 'S': roleStop}
	for _, tt := range []struct{ name, in, want string }{
		{"in order", "B1 . M2 . B3 .", "B1 M2<B B3<M"},
		{"the same role again", "B1 . B1 B1 M2 . M2", "B1 M2<B"},
		{"only a MASTER reruns for a new generation", "M2 . M4 . B4 . B6", "M2 M4<M B4<M"},
		{"waits for the running script", "M2 B3", "M2"},
		{"and then runs", "M2 B3 . .", "M2 B3<M"},
		{"only the latest role waits", "M2 B3 F3 B3 M4 B5 . .", "M2 B5<M+4"},
		{"back to the running role", "B1 M2 B3 . .", "B1"},
		{"MASTER again with another token", "M2 B3 M4 . .", "M2 M4<M+1"},
		{"back, and then on", "B1 M2 B3 . M4 .", "B1 M4<B+1"},
		{"STOP", "M2 S2 . .", "M2 S2<M"},
		{"STOP before any other role", "S1 B1 .", "B1"},
		{"a role after STOP", "M2 . S2 . B3 .", "M2 S2<M B3<S"},
		{"a takeover runs once, without its token", "B1 . M0 . M2 .", "B1 M0<B"},
		{"a waiting takeover gets its token", "B1 M0 M2 . .", "B1 M2<B"},
		{"a holder that awaits its successor", "M2 . M0 . B3 .", "M2 B3<M"},
		{"a second takeover while the script runs", "M0 M2 B3 M0 . .", "M0 M0<M+1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var q queue
			var runs []string
			running := false
			for word := range strings.FieldsSeq(tt.in) {
				var next *transition
				if word == "." {
					running = false
					next = q.finished()
				} else {
					generation, _ := strconv.ParseUint(word[1:], 10, 64)
					next = q.add(transition{role: roles[word[0]], generation: generation, tokenPending: generation == 0})
				}
				if next == nil {
					continue
				}
				if running {
					t.Fatalf("%v starts while another script is running", next)
				}
				running = true
				run := fmt.Sprintf("%c%d", next.role[0], next.generation)
				if next.previous != roleUnknown {
					run += "<" + string(next.previous[0])
				}
				if next.skipped > 0 {
					run += fmt.Sprintf("+%d", next.skipped)
				}
				runs = append(runs, run)
			}
			if got := strings.Join(runs, " "); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
