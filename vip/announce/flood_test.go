package announce

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

// A reader finishes even if frames arrive as fast as it reads them.
func TestReadingEndsDuringFlood(t *testing.T) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	send := func() {
		if _, err := unix.Write(pair[1], []byte("frame")); err != nil {
			t.Fatal(err)
		}
	}
	send()
	frames := 0
	for range (packetSocket{fd: pair[0]}).queued() {
		frames++
		if frames > maxQueuedFrames {
			t.Fatal("the reader does not finish")
		}
		send()
	}
}

// No frame from the link makes a parser panic.
func FuzzParseFrame(f *testing.F) {
	for _, ip := range []string{"10.0.0.1", "2001:db8::1"} {
		frame, err := otherHost.frame(netip.MustParseAddr(ip), 0)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(frame)
	}
	f.Fuzz(func(_ *testing.T, frame []byte) {
		parseAddressUse(frame)
		parseAdvertisement(frame[min(len(frame), icmpv6At):])
	})
}
