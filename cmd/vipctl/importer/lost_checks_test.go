package importer

import (
	"strings"
	"testing"
)

func checking(command string) string {
	return "vrrp_script chk {\nscript \"" + command + "\"\n}\n" + withInstance("track_script {\nchk\n}")
}

func TestChecksOfADroppedInstanceAreReported(t *testing.T) {
	definition, track := script("")
	dropped := "vrrp_instance float {\ninterface eth0\nvirtual_router_id 5\n" + track + "\n}\n"
	expect(t, importText(t, definition+dropped), "!nothing tracks it", "float is not imported, so its tracking of chk is lost")
	together := "vrrp_sync_group both {\ngroup {\nVI_1\nfloat\n}\n}\n"
	expect(t, importText(t, definition+dropped+withInstance("")+together), "!nothing tracks it", "its tracking of chk is lost")
}

func TestChecksThatNeedKeepalivedAreReported(t *testing.T) {
	const warning = "depends on keepalived itself"
	dir := write(t, map[string]string{"asks": "#!/bin/sh\nps -C keepalived --no-header\n", "harmless": "grep -q up /etc/keepalived/state\n"})
	for _, command := range []string{
		"killall -0 keepalived", "/usr/bin/pgrep keepalived", "systemctl is-active keepalived.service", "/usr/bin/test -e /run/keepalived.pid",
		"/etc/init.d/keepalived status", "/usr/bin/pgrep -f /usr/sbin/keepalived", "/bin/sh -c 'ps ax | grep -q [k]eepalived'", dir + "/asks",
		"/usr/bin/killall -0 /usr/sbin/keepalived", "/usr/bin/fuser -s /usr/sbin/keepalived",
	} {
		expect(t, importText(t, checking(command)), warning)
	}
	for _, command := range []string{"/etc/keepalived/check status", "killall -0 keepalived-exporter", dir + "/harmless"} {
		expect(t, importText(t, checking(command)), "!"+warning)
	}
	expect(t, importText(t, "vrrp_track_process p {\nprocess keepalived\n}\n"+withInstance("track_process {\np\n}")), warning)
}

func TestShellSyntaxIsReportedAnywhere(t *testing.T) {
	const warning = "keepalived uses no shell"
	for _, rest := range []string{
		"a|grep b", "a;b", "a&&b", "a>/dev/null", "$(hostname)", "`hostname`", "a</etc/hosts", "$HOME/a", "/etc/hos*",
		"*.pid", "~/up", "~root", "{a,b}", "# remark", "$?", "$$", "/dev/sd[ab]", "/dev/sd?",
	} {
		expect(t, importText(t, checking("/bin/chk "+rest)), warning)
	}
	for _, command := range []string{"A=1 /bin/true", "! /bin/false", "exit 0", "[[ -d /run ]]", "command -v sh", "~/check"} {
		expect(t, importText(t, checking(command)), warning)
	}
	for _, rest := range []string{
		"-c 'a|b'", "http://localhost/?a=1&b=2", "http://localhost/*", "http://[::1]/~a#b", "-w %{http_code}", "'*.pid'",
	} {
		expect(t, importText(t, checking("/bin/chk "+rest)), "!"+warning)
	}
}

func TestSharedIncludesAreReported(t *testing.T) {
	dir := write(t, map[string]string{"instance": withInstance("")})
	main := "include " + dir + "/instance\n"
	expect(t, importText(t, main, main), "includes the same file")
	expect(t, importText(t, main), "!includes the same file")
}

func TestLimitsAreNamed(t *testing.T) {
	addresses := "virtual_ipaddress_excluded {\n" + strings.Repeat("192.0.2.11\n", 40_000) + "}"
	expect(t, importText(t, withInstance(addresses)), "more than 4000 addresses")
	expect(t, importText(t, strings.Repeat("a\n", maxWork/lineCost)), "import reads about 4 MiB or 131072 lines")
}

func TestByteOrderMarksAreRead(t *testing.T) {
	clean := withInstance("")
	wide := "\xff\xfe" + strings.Join(strings.Split(clean, ""), "\x00") + "\x00"
	for _, saved := range []string{"\ufeff" + clean, wide} {
		if got, want := importText(t, saved), importText(t, clean); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}
