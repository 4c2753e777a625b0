package lab

import (
	"os"
	"testing"
)

func TestUsageOf(t *testing.T) {
	for { // Spin until this process has used one clock tick.
		u, err := UsageOf(os.Getpid())
		if err != nil || u.Age < 0 || u.RSS == 0 {
			t.Fatalf("UsageOf(this process) = %+v, %v; want plausible values", u, err)
		}
		if u.CPU > 0 {
			break
		}
	}
	if _, err := UsageOf(1 << 30); err == nil {
		t.Error("UsageOf succeeded for a process that does not exist")
	}
}
