package nodefile

import (
	"strings"
	"testing"
)

func TestAdvertise(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "",
		"nas.example.net":        "nas.example.net:7956",
		"nas.example.net:17956":  "nas.example.net:17956",
		"192.0.2.7":              "192.0.2.7:7956",
		"192.0.2.7:17956":        "192.0.2.7:17956",
		"2001:db8::7":            "[2001:db8::7]:7956",
		"'[2001:db8::7]:17956'":  "[2001:db8::7]:17956",
		"0.0.0.0":                "other nodes cannot",
		"0.0.0.0:17956":          "other nodes cannot",
		"nas:0":                  "is not a valid HOST",
		"nas:65535":              "is not a valid HOST",
		"nas:http":               "is not a valid HOST",
		"https://nas":            "is not a valid HOST",
		"':17956'":               "is not a valid HOST",
		"'[2001:db8::7'":         "is not a valid HOST",
		"a.example.net b":        "is not a valid HOST",
		"nas.example.net:1:7956": "is not a valid HOST",
	} {
		f, err := Parse("f", []byte("advertise: "+text))
		switch {
		case err != nil && !strings.Contains(err.Error(), want), err == nil && f.AdvertisedAt() != want:
			t.Errorf("%s: %q, %v; want %q", text, f.AdvertisedAt(), err, want)
		}
	}
}

// A witness must not know the cluster secret, so its node file may not have the section that names the secret.
func TestWitnessHasNoClusterSection(t *testing.T) {
	_, err := Parse("f", []byte("witness: true\ncluster: {members: [192.0.2.1, 192.0.2.2], secret_file: /etc/vipd/secret}"))
	if err == nil || !strings.Contains(err.Error(), "`vipctl witness`") {
		t.Errorf("got %v, want the advice to add the witness with a token", err)
	}
}

// Flags override the node file. A witness uses no feature that needs privileges, even if the file enables it.
func TestWithFlags(t *testing.T) {
	file, err := Parse("f", []byte("advertise: nas\nfence: nftables\ndata_dir: /srv/vipd\nsocket: /srv/s"))
	if err != nil {
		t.Fatal(err)
	}
	same, err := file.WithFlags(false, "", "")
	if err != nil || same.Advertise != "nas" || same.Witness || same.DataDir != "/srv/vipd" || !same.Realtime {
		t.Errorf("without flags: %+v, %v", same, err)
	}
	w, err := file.WithFlags(true, "192.0.2.7", "/srv/witness")
	unprivileged := w.Witness && w.Fence == FenceNone && !w.Realtime
	relocated := w.DataDir == "/srv/witness" && w.Socket == "/srv/witness/vipd.sock"
	if err != nil || !unprivileged || !relocated || w.AdvertisedAt() != "192.0.2.7:7956" {
		t.Errorf("a witness: %+v, %v", w, err)
	}
	if _, err := file.WithFlags(true, "nas:x", ""); err == nil {
		t.Error("an invalid address was accepted")
	}
}
