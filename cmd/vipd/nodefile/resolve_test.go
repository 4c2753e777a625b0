package nodefile

import (
	"errors"
	"testing"
)

func TestResolve(t *testing.T) {
	set := Defaults()
	set.Node = "x"
	for _, tt := range []struct {
		name string
		file File
		host string
		err  error
		node string
		want string // the error
	}{
		{"set", set, "", errors.New("unused"), "x", ""},
		{"from the host", Defaults(), "web1.example.org", nil, "web1", ""},
		{
			"no name", Defaults(), "", errors.New("no /proc"), "",
			"node: cannot read the host name: no /proc: set `node` in the node file",
		},
		{
			"invalid host name", Defaults(), "my_host", nil, "",
			"node: the host name \"my_host\" is not a valid node name: set `node` in the node file",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := tt.file.resolve(tt.host, tt.err)
			if errorText(err) != tt.want || err == nil && got.Node != tt.node {
				t.Errorf("node %q, %v; want %q, %s", got.Node, err, tt.node, tt.want)
			}
		})
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
