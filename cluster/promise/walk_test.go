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
	found     int // successors of the present state
}

// walks performs many random walks from the initial state.
func (x *explorer) walks(times, steps int) {
	for seed := range times {
		x.walk = &walk{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), next: newState(x.script)}
		for i := 0; i < steps && x.problem == ""; i++ {
			x.walk.now, x.walk.found = x.walk.next, 0
			x.successors()
		}
	}
	x.walk = nil
}

// met checks that the explorer knows a state, and may choose it as the walk's next one.
func (x *explorer) met(b []byte, event string, args ...any) {
	if _, known := x.seen[x.key(b)]; !known && x.problem == "" {
		x.problem = "the explorer does not know the state after: " + fmt.Sprintf(event, args...)
	}
	if x.walk.found++; x.walk.IntN(x.walk.found) != 0 {
		return
	}
	if x.walk.next = clone(x.s); x.passed != 0 {
		x.read(x.walk.next, b)
	}
	x.reading, x.passed = false, 0
	next := x.walk.next
	for i, link := range next.links { // what is useless leaves room for others
		next.links[i] = slices.DeleteFunc(link, func(m message) bool { return x.useless(next, m) })
	}
	for i, v := range next.voters {
		maps.DeleteFunc(v.sessions, func(_ LeaseID, t *session) bool { return x.unbegun(next, i, t) })
	}
}

// clone copies a state and all that it points to.
func clone(s *state) *state {
	return copied(reflect.ValueOf(s), map[unsafe.Pointer]reflect.Value{}).Interface().(*state)
}

func copied(v reflect.Value, known map[unsafe.Pointer]reflect.Value) reflect.Value {
	if v.Type() == reflect.TypeFor[netip.Addr]() {
		return v
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return v
		}
		c, is := known[v.UnsafePointer()]
		if !is {
			c = reflect.New(v.Type().Elem())
			known[v.UnsafePointer()] = c
			c.Elem().Set(copied(v.Elem(), known))
		}
		return c
	case reflect.Struct:
		c := reflect.New(v.Type()).Elem()
		c.Set(v)
		for i := range c.NumField() {
			f := c.Field(i)
			f = reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem() // this one may be read and set, though it has no capital letter
			f.Set(copied(f, known))
		}
		return c
	case reflect.Slice:
		if v.IsNil() {
			return v
		}
		c := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			c.Index(i).Set(copied(v.Index(i), known))
		}
		return c
	case reflect.Map:
		if v.IsNil() {
			return v
		}
		c := reflect.MakeMap(v.Type())
		for key, value := range v.Seq2() {
			c.SetMapIndex(copied(key, known), copied(value, known))
		}
		return c
	default:
		return v
	}
}
