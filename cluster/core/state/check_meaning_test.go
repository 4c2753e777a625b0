package state

import "testing"

func webCheck(change func(*Check)) Check {
	c := process("site")
	c.Process, c.HTTP = nil, &HTTPCheck{URL: "http://127.0.0.1/"}
	change(&c)
	return c
}

// stateWith returns a state that has one check, and a group that uses it.
func stateWith(c Check, change func(*Group)) (*State, *Group) {
	g := withCheck("web", c.Name, 0, "10.0.0.1/24")
	change(&g)
	s := New()
	s.Checks = map[string]*Check{c.Name: &c}
	s.Groups = map[string]*Group{g.Name: &g}
	return s, &g
}

func TestWhichFailuresAreCompared(t *testing.T) {
	plainCheck, plainGroup := func(*Check) {}, func(*Group) {}
	for _, tt := range []struct {
		name  string
		check func(*Check)
		group func(*Group)
		want  bool
	}{
		{"http", plainCheck, plainGroup, true},
		{"a role", func(c *Check) { c.About = AboutRole }, plainGroup, false},
		{"a script", func(c *Check) { c.HTTP, c.Script = nil, &ScriptCheck{Path: "/check"} }, plainGroup, false},
		{"a script that requests the own address", func(c *Check) {
			c.HTTP, c.Script = nil, &ScriptCheck{Path: "/bin/sh", Args: []string{"-c", "curl -f 'http://10.0.0.1/'"}}
		}, plainGroup, true},
		{"a script that only names it", func(c *Check) {
			c.HTTP, c.Script = nil, &ScriptCheck{Path: "/is-primary", Args: []string{"10.0.0.1"}}
		}, plainGroup, false},
		{"a file", func(c *Check) { c.HTTP, c.File = nil, "/run/maintenance" }, plainGroup, false},
		{"reversed", plainCheck, func(g *Group) { g.Checks[0].Reverse = true }, false},
		{"routed", plainCheck, func(g *Group) { g.Routed = true }, false},
		{"shared with external routers", plainCheck, func(g *Group) { g.VRRP = &VRRP{RouterID: 1} }, false},
		{"release", plainCheck, func(g *Group) { g.OnSharedFailure = SharedFailureRelease }, false},
		{"routed, but keep", plainCheck, func(g *Group) { g.Routed, g.OnSharedFailure = true, SharedFailureKeep }, true},
		{
			"the own address, despite release", func(c *Check) { c.HTTP.URL = "http://10.0.0.1/" },
			func(g *Group) { g.OnSharedFailure = SharedFailureRelease }, true,
		},
	} {
		s, g := stateWith(webCheck(tt.check), tt.group)
		if got := s.IsCompared(g, g.Checks[0]); got != tt.want {
			t.Errorf("%s: IsCompared = %t, want %t", tt.name, got, tt.want)
		}
	}
}

// A standby that redirects to its primary must not pass for that primary.
func TestRedirectsAreAcceptedUnlessACheckTellsRolesApart(t *testing.T) {
	for _, tt := range []struct {
		name      string
		check     func(*Check)
		isReverse bool // in the group
		want      int
	}{
		{"the default", func(*Check) {}, false, 0},
		{"a role", func(c *Check) { c.About = AboutRole }, false, 200},
		{"reversed", func(c *Check) { c.Reverse = true }, false, 200},
		{"reversed by the group", func(*Check) {}, true, 200},
		{"a role with a status", func(c *Check) { c.About, c.HTTP.Status = AboutRole, 204 }, false, 204},
	} {
		s, _ := stateWith(webCheck(tt.check), func(g *Group) { g.Checks[0].Reverse = tt.isReverse })
		if got := s.CheckToRun("site").HTTP.Status; got != tt.want {
			t.Errorf("%s: the check expects the status %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestServiceCheckOnAHostWithoutTheAddress(t *testing.T) {
	g := group("web", "10.0.0.1/24", "2001:db8::1/64")
	web := func(url, host string) *Check { return &Check{HTTP: &HTTPCheck{URL: url, Host: host}} }
	for _, tt := range []struct{ check, want *Check }{
		{web("http://10.0.0.1/health", ""), web("http://127.0.0.1/health", "10.0.0.1")},
		{web("https://[2001:db8::1]/", "example.org"), web("https://[::1]/", "example.org")},
		{web("http://127.0.0.1:8080/", ""), web("http://127.0.0.1:8080/", "")},
		{&Check{TCP: "[2001:db8::1]:25"}, &Check{TCP: "[::1]:25"}},
		{&Check{DNS: &DNSCheck{Server: "10.0.0.1"}}, &Check{DNS: &DNSCheck{Server: "127.0.0.1:53"}}},
		{web("http://example.org/", ""), nil}, // The name may lead to the holder.
		{&Check{Script: &ScriptCheck{Path: "/check"}}, nil},
	} {
		if got, exists := tt.check.OnThisHost(&g); exists != (tt.want != nil) || (exists && !got.Same(tt.want)) {
			t.Errorf("%+v becomes %+v (%t), want %+v", tt.check, got, exists, tt.want)
		}
	}
}
