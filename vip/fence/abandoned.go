package fence

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"
)

// ShutThen shuts the fence of a process that has died, if it exists, and then calls next. Closing the connection can take
// milliseconds, which next does not wait for.
func ShutThen(next func() error) error {
	return withConn(func(c *nftables.Conn) error {
		for _, t := range newTables(Name) {
			c.FlushSet(t.timers.timers)
			if err := c.Flush(); err != nil && !errors.Is(err, unix.ENOENT) {
				return fmt.Errorf("shut the fence: %w", err)
			}
		}
		return next()
	})
}

// Remaining returns for how much longer the fence of any process stays open. It returns 0 if the fence is shut or does
// not exist.
func Remaining() (time.Duration, error) {
	var left map[timerID]time.Duration
	err := withConn(func(c *nftables.Conn) error {
		t := newTables(Name)[inetTable]
		_, sets, err := t.find(c)
		if slices.ContainsFunc(sets, func(s *nftables.Set) bool { return s.Name == t.timers.timers.Name }) {
			left, err = t.timers.remaining(c)
		}
		return err
	})
	return min(left[0], left[1]), err
}

// Remove removes the tables if they exist.
func Remove() error {
	if err := removeTables(newTables(Name)); err != nil {
		return fmt.Errorf("remove the fence: %w", err)
	}
	return nil
}
