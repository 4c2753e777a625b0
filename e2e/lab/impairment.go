package lab

import (
	"slices"
	"time"
)

// Impairment describes how a cable delays, reorders and duplicates frames. It applies to both directions.
type Impairment struct {
	// Each frame is delayed by Delay plus a random time of up to Jitter. Jitter does not reorder frames.
	Delay, Jitter time.Duration
	// Reorder is the share of frames, in parts per thousand, that skip the delay and overtake earlier frames.
	Reorder uint32
	// Duplicate is the share of frames, in parts per thousand, that arrive twice.
	Duplicate uint32
}

// maxInFlight is the maximum number of frames in flight. Further frames are dropped.
const maxInFlight = 4096

// frame is an Ethernet frame in flight.
type frame struct {
	data []byte
	due  time.Time
}

// lane holds the frames in flight in one direction, ordered by arrival time.
type lane struct {
	impairment Impairment
	// random returns a random number in [0, n).
	random func(n int64) int64
	frames []frame
	last   time.Time // arrival time of the last in-order frame
}

// send schedules the arrival of a frame.
func (l *lane) send(data []byte, now time.Time) {
	due := now
	if !l.happens(l.impairment.Reorder) {
		due = now.Add(l.impairment.Delay + time.Duration(l.random(int64(l.impairment.Jitter)+1)))
		if due.Before(l.last) {
			due = l.last
		}
		l.last = due
	}
	l.insert(frame{data, due})
	if l.happens(l.impairment.Duplicate) {
		l.insert(frame{data, due.Add(time.Duration(l.random(int64(l.impairment.Delay) + 1)))})
	}
}

func (l *lane) happens(perMille uint32) bool { return l.random(1000) < int64(perMille) }

func (l *lane) insert(f frame) {
	if len(l.frames) >= maxInFlight {
		return
	}
	at, _ := slices.BinarySearchFunc(l.frames, f.due, func(f frame, due time.Time) int {
		if f.due.After(due) {
			return 1
		}
		return -1
	})
	l.frames = slices.Insert(l.frames, at, f)
}

// arrived removes and returns the frames that are due.
func (l *lane) arrived(now time.Time) [][]byte {
	var data [][]byte
	n := 0
	for n < len(l.frames) && !l.frames[n].due.After(now) {
		data = append(data, l.frames[n].data)
		n++
	}
	l.frames = slices.Delete(l.frames, 0, n)
	return data
}
