package nodefile

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"vipd/bond"
	"vipd/cluster/spec"
)

// The rules for bond options that are durations. A bare number is in the unit that the kernel uses for the option.
var (
	millis  = inUnits(time.Millisecond, "100ms, 2s, or 100 for milliseconds")
	seconds = inUnits(time.Second, "5s, 1m, or 5 for seconds")
)

// bondChoice reads a choice of the bonding driver, all of which are in lower case. Package bond validates it.
var bondChoice = spec.Bound{Parse: func(text string) (any, error) { return strings.ToLower(text), nil }}

func inUnits(unit time.Duration, example string) spec.Bound {
	return spec.Bound{Parse: func(text string) (any, error) {
		if n, err := strconv.Atoi(text); err == nil {
			return n, nil
		}
		d, err := spec.ParseDuration(text)
		remedy := "write it as " + example
		switch {
		case err != nil:
			return nil, spec.Problem{Text: fmt.Sprintf("%q is not a duration", spec.Short(text)), Remedy: remedy}
		case d%unit != 0:
			return nil, spec.Problem{Text: fmt.Sprintf("%s is not a multiple of %v", text, unit), Remedy: remedy}
		}
		return int(d / unit), nil
	}}
}

// network is the rule for a bond's addresses, which need a prefix length.
var network = spec.Bound{Parse: func(text string) (any, error) {
	p, err := netip.ParsePrefix(text)
	if err != nil {
		err = spec.Problem{
			Text:   fmt.Sprintf("%q is not an address with a prefix length", spec.Short(text)),
			Remedy: "write it as 192.168.1.10/24 or 2001:db8::10/64",
		}
	}
	return p, err
}}

// checkBonds applies the rules of package bond. It does nothing if the file already has errors, because a value that
// could not be parsed would cause misleading follow-up errors.
func (f *File) checkBonds(doc *spec.Document) {
	if doc.Err() != nil {
		return
	}
	for _, p := range bond.Validate(f.Bonds) {
		doc.Add(fmt.Sprintf("bonds[%d].%s", p.Bond, p.Key), p.Text, p.Remedy)
	}
}
