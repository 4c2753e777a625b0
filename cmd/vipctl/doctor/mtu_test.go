package doctor

import (
	"net"
	"strings"
	"testing"
)

func TestMTURemedyKeepsIPv6(t *testing.T) {
	for largest, want := range map[int]bool{1280: true, 1279: false} {
		path := narrowPath{link: &net.Interface{Name: "eth0", MTU: 1500}, peers: []string{"n2"}, largest: largest}
		if remedy := path.finding().Remedy; strings.Contains(remedy, "ip link set") != want {
			t.Errorf("the remedy for a path of %d bytes is %q", largest, remedy)
		}
	}
}
