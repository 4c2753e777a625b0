package nodefile

import (
	"os/user"
	"testing"
)

// Scripts run as the daemon's user only if the node file names that user.
func TestScriptCredential(t *testing.T) {
	c, err := Defaults().ScriptCredential()
	if err != nil || c == nil || c.Uid == 0 {
		t.Errorf("by default scripts run as %+v, %v", c, err)
	}
	own, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	if c, err := (File{ScriptUser: own.Username}).ScriptCredential(); c != nil || err != nil {
		t.Errorf("with the daemon's user: got %+v, %v", c, err)
	}
	if c, err := (File{ScriptUser: "no such user"}).ScriptCredential(); err == nil {
		t.Errorf("with an unknown user: got %+v", c)
	}
}
