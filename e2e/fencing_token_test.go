package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"vipd/cluster/core/state"
	"vipd/e2e/harness"
	"vipd/e2e/need"
)

// blockRaft is an nftables script that rejects Raft's traffic. Lease renewals use another port.
const blockRaft = `table inet no_raft {
	chain output {
		type filter hook output priority 0
		tcp dport 7957 reject with tcp reset
	}
}`

// The holder fails while it is the Raft leader, and the survivors cannot elect another. notify.master starts all the
// same. Once they can, the recipe from the guide gives the script a higher fencing token than the former holder's.
func TestMasterScriptDoesNotWaitForRaft(t *testing.T) {
	t.Parallel()
	need.Tools(t, "jq", "nft")
	dir := scriptDir(t)
	config := "script_dirs: [" + dir + "]\nscript_user: root\n"
	s := newScenario(t, harness.New(t, harness.Options{Nodes: 3, Config: config}))
	s.awaitHealthy()
	leader := s.leader()
	survivors := s.Except(leader)

	bin, err := harness.Binaries(s.Wait())
	s.Must(err)
	for _, n := range s.Nodes {
		s.Must(os.Symlink(n.Socket, filepath.Join(dir, n.Name+".sock")))
	}
	script(t, dir, "master", fmt.Sprintf(`cd %s
export PATH=%s:$PATH VIPD_SOCKET=$PWD/$VIPD_NODE.sock
echo $VIPD_SERIAL >$VIPD_NODE.serial
%s
echo $token >$VIPD_NODE.token`, dir, bin, tokenRecipe(t)))

	g := harness.Group("web", web4.String()+"/24")
	g.Priorities = map[string]int{leader.Name: 120, survivors[0].Name: 110}
	g.Preempt = false
	g.Notify = &state.Notify{Master: &state.ScriptCheck{Path: dir + "/master"}, Timeout: 10 * time.Minute}
	s.apply(g)
	oldToken := s.awaitNumber(filepath.Join(dir, leader.Name+".token"))
	s.awaitSuccessors("web", survivors...)

	for _, n := range survivors {
		s.Must(n.Host.Command(s.Wait(), "nft", blockRaft).Run())
	}
	s.Must(leader.Kill())
	// Successors claim a new address only after one lease, so either of them may be the first.
	var successor *harness.Node
	s.Await("notify.master starts on a survivor", func(context.Context) (err error) {
		for _, successor = range survivors {
			if _, err = os.Stat(filepath.Join(dir, successor.Name+".serial")); err == nil {
				break
			}
		}
		return err
	})
	if serial := s.awaitNumber(filepath.Join(dir, successor.Name+".serial")); serial != 0 {
		t.Errorf("VIPD_SERIAL is %d, although the cluster cannot have recorded the failover", serial)
	}
	for _, n := range survivors {
		s.Must(n.Host.Command(s.Wait(), "nft", "delete table inet no_raft").Run())
	}
	if token := s.awaitNumber(filepath.Join(dir, successor.Name+".token")); token <= oldToken {
		t.Errorf("the new holder's token is %d, and the former holder's was %d", token, oldToken)
	}
}

// tokenRecipe returns the shell code from the guide that waits for the fencing token.
func tokenRecipe(t *testing.T) string {
	t.Helper()
	guide, err := os.ReadFile("../docs/guides/hooks.md")
	if err != nil {
		t.Fatal(err)
	}
	recipe := regexp.MustCompile("token=\\$VIPD_SERIAL[^`]*").Find(guide)
	if recipe == nil {
		t.Fatal("the guide has no recipe for the fencing token")
	}
	return string(recipe)
}

// awaitNumber waits until a file contains a number, and returns it.
func (s *scenario) awaitNumber(path string) (number int) {
	s.Helper()
	s.Await(path+" contains a number", func(context.Context) error {
		text, err := os.ReadFile(path)
		if err == nil {
			number, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		return err
	})
	return number
}
