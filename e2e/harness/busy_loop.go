package harness

import (
	"fmt"
	"time"

	"vipd/e2e/lab"
)

// minSpinAge is how long a daemon must have run before its CPU usage is judged. After that time, a healthy daemon has
// used less than half a core in any test. A daemon that spins may still pass the test, but starves other processes.
const minSpinAge = 10 * time.Second

// Spinning returns a message for each running daemon whose CPU usage indicates a busy loop.
func (c *Cluster) Spinning() (messages []string) {
	for _, n := range c.Nodes {
		if !n.Running() {
			continue
		}
		used, err := lab.UsageOf(n.Process().Pid)
		if err == nil && used.Age > minSpinAge && used.CPU > used.Age/2 {
			messages = append(messages, fmt.Sprintf("the daemon on %s used %v of CPU time in %v", n, used.CPU, used.Age))
		}
	}
	return messages
}
