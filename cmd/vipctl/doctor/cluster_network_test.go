package doctor

import (
	"strings"
	"testing"
)

func TestSingleLinkFinding(t *testing.T) {
	if found := singleLinkFinding("eth0", nil); found != nil {
		t.Errorf("with a single network: %v", found)
	}
	found := singleLinkFinding("eth0", []string{"eth2", "eth1", "eth2"})
	if len(found) != 1 || !strings.Contains(found[0].Text, "on eth1, eth2 also depend on eth0") {
		t.Errorf("with separate networks: %v", found)
	}
}
