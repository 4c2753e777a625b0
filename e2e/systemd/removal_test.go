package systemd

import "testing"

// The package refuses its removal while the host needs it for a bond, wherever the node file puts the data directory. The alias
// stands in for a bond, because this kernel may lack the driver.
func TestRemovalFindsTheBondsInAnyDataDirectory(t *testing.T) {
	s := newScenario(t, debian, builtPackage(t))
	h := s.hosts[0]
	s.hosts = s.hosts[:1]
	h.boot()
	h.run("ip link set eth0 alias vipd")
	for nodeFile, dir := range map[string]string{
		"":                                   "/var/lib/vipd",
		"data_dir: /srv/vipd\n":              "/srv/vipd",
		"data_dir: '/srv/quoted' # a disk\n": "/srv/quoted",
	} {
		h.run("dpkg -i /vipd_*.deb && mkdir -p " + dir + " && touch " + dir + "/bonds.json")
		h.input("cat >/etc/vipd/vipd.yaml", nodeFile)
		h.run("dpkg -r vipd 2>&1 | grep 'delete " + dir + "/bonds.json' && test -x /usr/sbin/vipd")
		h.run("rm " + dir + "/bonds.json && dpkg -r vipd")
	}
}
