package main

import (
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestHashPassword(t *testing.T) {
	i := vipctl(t.Context(), "correct horse\r\n", "hash-password")
	hash := strings.TrimSuffix(i.stdout.String(), "\n")
	err := bcrypt.CompareHashAndPassword([]byte(hash), []byte("correct horse"))
	if err != nil || i.code != exitDone || i.stderr.Len() > 0 {
		t.Errorf("exit %d, %q: %v\n%s", i.code, hash, err, i.stderr.String())
	}
	for name, input := range map[string]string{
		"hash no password": "", "hash an empty password": "\n",
		"hash a password that is too long": strings.Repeat("x", 73),
	} {
		golden(t, name, transcript([]string{"hash-password"}, vipctl(t.Context(), input, "hash-password"), &daemon{}))
	}
}
