package bond

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// echo replies to datagrams to an address of the host until the test ends.
func (h *host) echo(addr string) {
	h.t.Helper()
	var conn net.PacketConn
	h.must("listen on "+addr, func() (err error) {
		conn, err = net.ListenPacket("udp", addr)
		return err
	})
	h.t.Cleanup(func() { conn.Close() })
	go func() {
		buf := make([]byte, 64)
		for {
			n, from, err := conn.ReadFrom(buf)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				conn.WriteTo(buf[:n], from)
			}
		}
	}()
}

// probe sends requests to an echo server at regular intervals and records when replies arrive.
type probe struct {
	mu      sync.Mutex
	replies []time.Time
}

// startProbe sends requests from the host until the test ends.
func (h *host) startProbe(server string, interval time.Duration) *probe {
	h.t.Helper()
	var conn net.Conn
	h.must("dial "+server, func() (err error) {
		conn, err = net.Dial("udp", server)
		return err
	})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	p := &probe{}
	running.Go(func() { p.send(ctx, conn, interval) })
	running.Go(func() { p.receive(conn) })
	h.t.Cleanup(func() {
		stop()
		conn.Close()
		running.Wait()
	})
	return p
}

func (p *probe) send(ctx context.Context, conn net.Conn, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for n := uint64(0); ; n++ {
		conn.Write(binary.BigEndian.AppendUint64(nil, n))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (p *probe) receive(conn net.Conn) {
	buf := make([]byte, 64)
	for {
		_, err := conn.Read(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			p.mu.Lock()
			p.replies = append(p.replies, time.Now())
			p.mu.Unlock()
		}
	}
}

// repliesSince returns the number of replies after a time.
func (p *probe) repliesSince(t time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for _, a := range slices.Backward(p.replies) {
		if !a.After(t) {
			break
		}
		n++
	}
	return n
}

// downtime returns the longest period without a reply that overlaps from..to.
func (p *probe) downtime(from, to time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := time.Duration(0)
	for i := 1; i < len(p.replies); i++ {
		a, b := p.replies[i-1], p.replies[i]
		if b.After(from) && a.Before(to) {
			longest = max(longest, b.Sub(a))
		}
	}
	return longest
}

// awaitReplies waits until several consecutive replies have arrived.
func (p *probe) awaitReplies(t *testing.T, h *host, what string, limit time.Duration) {
	t.Helper()
	since := time.Now()
	h.eventually(what, limit, func() (bool, error) { return p.repliesSince(since) >= 5, nil })
}
