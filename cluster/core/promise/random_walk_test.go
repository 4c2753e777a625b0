package promise

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"unsafe"
)

// The explorer's encoding drops what no rule observes. A random walk that keeps everything checks that reduction: it
// must not reach a state that the explorer has not seen. The walk is reduced only when time passes.
type walk struct {
	*rand.Rand
	now, next *state
	found     int // the number of successors of now so far
}

// walks performs many random walks from the initial state.
func (x *explorer) walks(times, steps int) {
	for seed := range times {
		x.walk = &walk{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), next: newState(x.searchSpace)}
		for i := 0; i < steps && x.problem == ""; i++ {
			x.walk.now, x.walk.found = x.walk.next, 0
			x.successors()
		}
	}
	x.walk = nil
}

// visit checks that the explorer knows a state, and may choose it as the walk's next one.
func (x *explorer) visit(b []byte, event string, args ...any) {
	if _, known := x.seen[x.key(b)]; !known && x.problem == "" {
		x.problem = "the explorer does not know the state after: " + fmt.Sprintf(event, args...)
	}
	x.walk.found++
	if x.walk.IntN(x.walk.found) != 0 { // reservoir sampling
		return
	}
	x.walk.next = clone(x.s)
	if x.passed != 0 {
		x.read(x.walk.next, b)
	}
	x.reading = false
	x.passed = 0
	next := x.walk.next
	for i, link := range next.links { // dropping ignored messages makes room for others
		next.links[i] = slices.DeleteFunc(link, func(m message) bool { return x.isIgnored(next, m) })
	}
	for i, v := range next.voters {
		maps.DeleteFunc(v.sessions, func(_ LeaseID, t *session) bool { return x.isEmptySession(next, i, t) })
	}
}

// clone copies a state and all that it points to.
func clone(s *state) *state {
	return deepCopy(reflect.ValueOf(s), map[unsafe.Pointer]reflect.Value{}).Interface().(*state)
}

func deepCopy(v reflect.Value, known map[unsafe.Pointer]reflect.Value) reflect.Value {
	if v.Type() == reflect.TypeFor[netip.Addr]() {
		return v
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return v
		}
		c, isKnown := known[v.UnsafePointer()]
		if !isKnown {
			c = reflect.New(v.Type().Elem())
			known[v.UnsafePointer()] = c
			c.Elem().Set(deepCopy(v.Elem(), known))
		}
		return c
	case reflect.Struct:
		c := reflect.New(v.Type()).Elem()
		c.Set(v)
		for _, f := range c.Fields() {
			f = reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem() // gives access to an unexported field
			f.Set(deepCopy(f, known))
		}
		return c
	case reflect.Slice:
		if v.IsNil() {
			return v
		}
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			c.Index(i).Set(deepCopy(v.Index(i), known))
		}
		return c
	case reflect.Map:
		if v.IsNil() {
			return v
		}
		c := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			c.SetMapIndex(deepCopy(key, known), deepCopy(value, known))
		}
		return c
	default:
		return v
	}
}
