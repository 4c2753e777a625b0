package nodefile

import (
	"fmt"
	"net/netip"

	"golang.org/x/crypto/bcrypt"

	"vipd/cluster/spec"
)

// HTTP configures the read-only listener for health checks, metrics and the status page.
type HTTP struct {
	Listen      netip.AddrPort `yaml:"listen"`      // The zero value disables the listener.
	Certificate string         `yaml:"certificate"` // the path of a PEM file; empty for plain HTTP
	Key         string         `yaml:"key"`         // the path of a PEM file
	Password    string         `yaml:"password"`    // a bcrypt hash; may be empty
}

// httpListen is the rule for the listener's address.
var httpListen = spec.Bound{Parse: func(text string) (any, error) {
	at, err := netip.ParseAddrPort(text)
	if err != nil || at.Port() == 0 {
		err = spec.Problem{
			Text:   fmt.Sprintf("%q is not an address with a port", spec.Short(text)),
			Remedy: "write it as 127.0.0.1:7948, [::1]:7948, or 0.0.0.0:7948 for all addresses",
		}
	}
	return at, err
}}

func (h HTTP) check(doc *spec.Document) {
	for key, path := range map[string]string{"http.certificate": h.Certificate, "http.key": h.Key} {
		if path != "" {
			doc.AddError(key, spec.CheckPath(path, "/etc/vipd/http.pem"))
		}
	}
	switch {
	case !h.Listen.IsValid() && h != HTTP{}:
		doc.Add("http", "`listen` is missing", "add `listen: 127.0.0.1:7948`")
	case (h.Certificate == "") != (h.Key == ""):
		doc.Add("http", "only one of `certificate` and `key` is set", "set both, or neither for plain HTTP")
	case h.Password != "" && h.Certificate == "" && !h.Listen.Addr().IsLoopback():
		doc.Add("http.password", "the password would cross the network in clear text",
			"set `certificate` and `key`, or listen on 127.0.0.1 behind a TLS proxy")
	}
	if _, err := bcrypt.Cost([]byte(h.Password)); h.Password != "" && err != nil {
		doc.Add("http.password", "this is not a bcrypt hash", "generate one with `vipctl hash-password`")
	}
}
