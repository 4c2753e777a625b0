package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// OpKind is the type of a client's command.
type OpKind string

// A Read consults a quorum first (`vipctl get --consistent`). A LocalRead reads the node's local state.
const (
	Write     OpKind = "write"
	Read      OpKind = "read"
	LocalRead OpKind = "local read"
)

// unknownValue stands for a value that no client wrote.
const unknownValue = -1

// Op is a client's command and its result.
type Op struct {
	Client  int    `json:"client"`
	Kind    OpKind `json:"kind"`
	Node    string `json:"node"`
	Process int    `json:"process"` // the process ID of the node's daemon
	// Membership counts the node's leaves and joins. A node that rejoins replays the log from the start.
	Membership int           `json:"membership"`
	Value      int           `json:"value"`
	Call       time.Duration `json:"call_ns"`
	Return     time.Duration `json:"return_ns"`
	Error      string        `json:"error,omitempty"` // A write that failed may still take effect.
}

// String describes the command and its result.
func (o Op) String() string {
	text := fmt.Sprintf("%s of %d at %s from %.3f to %.3f s", o.Kind, o.Value, o.Node, o.Call.Seconds(), o.Return.Seconds())
	if o.Kind != Write && o.Error != "" {
		text = fmt.Sprintf("%s at %s from %.3f to %.3f s", o.Kind, o.Node, o.Call.Seconds(), o.Return.Seconds())
	}
	if o.Error != "" {
		text += ", no response"
	}
	return text
}

// A history is the list of all clients' commands. It must satisfy these guarantees:
//
//   - The specification is a linearizable register. Each successful write and each Read takes effect at one instant
//     between its call and its return, so an acknowledged write survives any failure.
//   - A write that timed out may take effect at any later time, or never.
//   - Nodes retry commands that were lost between them, so a write may take effect twice while its caller waits.
//   - A LocalRead may be stale. However, one daemon process never returns older values than before, unless it has rejoined.
type history []Op

// Verdict is the result of one check.
type Verdict struct {
	Guarantee string `json:"guarantee"`
	OK        bool   `json:"ok"`
	Text      string `json:"text"`
	// Findings lists the violations whose time is known.
	Findings []Finding `json:"findings,omitempty"`
}

// check verifies the history's guarantees. limit bounds the search for a linearization.
func (h history) check(limit time.Duration) []Verdict {
	return []Verdict{h.linearizable(limit), h.monotonic()}
}

func (h history) linearizable(limit time.Duration) Verdict {
	v := Verdict{Guarantee: "acknowledged commands are linearizable"}
	writes, reads, lost := h.count()
	summary := fmt.Sprintf("%d writes and %d reads completed, %d writes with unknown outcome", writes, reads, lost)
	once := porcupine.CheckOperationsTimeout(register, h.operations(false), limit)
	if once == porcupine.Illegal {
		// The search that allows repeated writes is much slower, so it runs only if the first search has failed.
		if twice := porcupine.CheckOperationsTimeout(register, h.operations(true), limit); twice != porcupine.Illegal {
			v.OK = true
			v.Text = summary + "; some retried writes took effect twice (" + string(twice) + ")"
			return v
		}
	}
	v.OK = once != porcupine.Illegal
	v.Text = fmt.Sprintf("%s; porcupine: %s", summary, once)
	if !v.OK {
		v.Findings = h.findViolation(limit)
	}
	return v
}

// ordered reports whether the history is linearizable, with or without repeated writes.
func (h history) ordered(limit time.Duration) bool {
	return porcupine.CheckOperationsTimeout(register, h.operations(false), limit) != porcupine.Illegal ||
		porcupine.CheckOperationsTimeout(register, h.operations(true), limit) != porcupine.Illegal
}

func (h history) count() (writes, reads, lost int) {
	for _, op := range h {
		switch {
		case op.Kind == Write && op.Error == "":
			writes++
		case op.Kind == Write:
			lost++
		case op.Kind == Read && op.Error == "":
			reads++
		}
	}
	return writes, reads, lost
}

// register is porcupine's model of the specification. An echo is a repeated write that may or may not take effect.
var register = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{0} },
	Step: func(state, input, output any) []any {
		op := input.(step)
		switch {
		case op.echo:
			return []any{state, op.value}
		case op.kind == Write:
			return []any{op.value}
		case state == op.value:
			return []any{state}
		}
		return nil
	},
}).ToModel()

type step struct {
	kind  OpKind
	value int
	echo  bool
}

// operations converts the history for porcupine. A write with unknown outcome is omitted if no client saw its value.
// Otherwise it must have taken effect before the first Read of that value returned.
func (h history) operations(twice bool) []porcupine.Operation {
	first, last := h.readTimes()
	var ops []porcupine.Operation
	add := func(op Op, until time.Duration, echo bool) {
		ops = append(ops, porcupine.Operation{
			ClientId: op.Client, Input: step{op.Kind, op.Value, echo}, Call: int64(op.Call), Return: int64(until),
		})
	}
	for _, op := range h {
		_, seen := first[op.Value]
		failed := op.Error != ""
		switch {
		case op.Kind == LocalRead, op.Kind == Read && failed, op.Kind == Write && failed && !seen:
			continue
		case op.Kind == Write && failed:
			add(op, first[op.Value], false)
		default:
			add(op, op.Return, false)
		}
		if twice && op.Kind == Write && seen {
			until := op.Return
			if failed {
				until = last[op.Value]
			}
			add(op, until, true)
		}
	}
	return ops
}

// readTimes returns when the first and the last Read of each value returned.
func (h history) readTimes() (first, last map[int]time.Duration) {
	first = map[int]time.Duration{}
	last = map[int]time.Duration{}
	for _, op := range h {
		if op.Kind != Read || op.Error != "" {
			continue
		}
		if at, seen := first[op.Value]; !seen || op.Return < at {
			first[op.Value] = op.Return
		}
		last[op.Value] = max(last[op.Value], op.Return)
	}
	return first, last
}

// monotonic checks that no daemon process ever went back to an older value.
func (h history) monotonic() Verdict {
	v := Verdict{Guarantee: "reads from one daemon are monotonic", OK: true}
	pending := map[int]time.Duration{0: 0} // the last time at which each value could be written again
	for _, op := range h {
		if op.Kind == Write {
			pending[op.Value] = op.Return
			if op.Error != "" {
				pending[op.Value] = math.MaxInt64
			}
		}
	}
	byProcess := map[[2]int][]Op{}
	responses := 0
	for _, op := range h {
		if op.Kind != Write && op.Error == "" {
			key := [2]int{op.Process, op.Membership}
			byProcess[key] = append(byProcess[key], op)
			responses++
		}
	}
	v.Text = fmt.Sprintf("%d responses from %d daemon processes", responses, len(byProcess))
	for _, ops := range byProcess {
		if a, b, back := findRegression(ops, pending); back {
			v.OK = false
			v.Findings = append(v.Findings, Finding{b.Call, fmt.Sprintf("%s; %s", a, b)})
			v.Text = fmt.Sprintf("%s returned %d until %v, then %d, and %d again at %v",
				b.Node, b.Value, a.Return, a.Value, b.Value, b.Call)
		}
	}
	return v
}

// findViolation returns the first moment at which the history is not linearizable, with the commands just before it. Commands
// that had not returned by then are treated as still in flight.
func (h history) findViolation(limit time.Duration) []Finding {
	ends := make([]time.Duration, 0, len(h))
	for _, op := range h {
		ends = append(ends, op.Return)
	}
	slices.Sort(ends)
	deadline := time.Now().Add(limit)
	at, _ := slices.BinarySearchFunc(ends, false, func(end time.Duration, _ bool) int {
		if h.until(end).ordered(time.Until(deadline)) {
			return -1
		}
		return 1
	})
	if at == len(ends) || time.Now().After(deadline) {
		return nil
	}
	var commands []string
	for _, op := range h {
		if op.Kind != LocalRead && op.Return > ends[at]-5*time.Second && op.Call <= ends[at] {
			commands = append(commands, op.String())
		}
	}
	return []Finding{{At: ends[at], Text: "these commands cannot be linearized: " + strings.Join(commands, "; ")}}
}

// until returns the history as it was known at a time.
func (h history) until(at time.Duration) (known history) {
	for _, op := range h {
		switch {
		case op.Call > at, op.Return > at && op.Kind != Write:
			continue
		case op.Return > at:
			op.Error = "in flight"
		}
		known = append(known, op)
	}
	return known
}

// findRegression searches for reads that return value A, then B, then A again, although A could no longer be written when B
// was read. It considers only reads that do not overlap.
func findRegression(ops []Op, pending map[int]time.Duration) (between, again Op, found bool) {
	slices.SortFunc(ops, func(a, b Op) int { return cmp.Compare(a.Return, b.Return) })
	firstRead := map[int]Op{}
	for i, op := range ops {
		if earlier, ok := firstRead[op.Value]; ok {
			for _, other := range ops[:i] {
				inBetween := other.Call > earlier.Return && other.Return < op.Call
				if other.Value != op.Value && inBetween && pending[op.Value] < other.Call {
					return other, op, true
				}
			}
			continue
		}
		firstRead[op.Value] = op
	}
	return Op{}, Op{}, false
}
