package health

import (
	"testing"

	"vipd/cluster/internal/clustertest"
)

func TestAmong(t *testing.T) {
	all := Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}
	got := all.Among(map[string]bool{"a": true, "b": true})
	clustertest.Diff(t, "among a and b", Connectivity{"a": {"b"}, "b": nil, "c": {"a"}}, got)
	clustertest.Diff(t, "the receiver", Connectivity{"a": {"b", "c"}, "b": {"c"}, "c": {"a"}}, all)
}
