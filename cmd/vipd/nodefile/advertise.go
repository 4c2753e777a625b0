package nodefile

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"vipd/cluster/spec"
)

// AdvertisedAt returns the value of `advertise` as HOST:PORT, or "" if it is not set.
func (f File) AdvertisedAt() string {
	host, port, err := splitAdvertised(f.Advertise)
	if f.Advertise == "" || err != nil {
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(cmp.Or(port, f.GossipPort)))
}

// maxAdvertisedPort leaves room for the cluster port, which by default follows the gossip port.
const maxAdvertisedPort = 65534

// splitAdvertised splits HOST[:PORT]. The port is 0 if the text has none.
func splitAdvertised(text string) (host string, port int, err error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return text, 0, checkUnicast(ip)
	}
	invalid := spec.Problem{
		Text:   fmt.Sprintf("%q is not a valid HOST or HOST:PORT", spec.Short(text)),
		Remedy: "write it as nas.example.net or 192.0.2.7:17956",
	}
	host = text
	if strings.Contains(text, ":") {
		var portText string
		if host, portText, err = net.SplitHostPort(text); err != nil {
			return "", 0, invalid
		}
		if port, err = strconv.Atoi(portText); err != nil || port < 1 || port > maxAdvertisedPort {
			return "", 0, invalid
		}
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return host, port, checkUnicast(ip)
	}
	if host == "" || strings.ContainsAny(host, "/[] ") {
		return "", 0, invalid
	}
	return host, port, nil
}
