package platform

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRejectionLogIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		rejections := NewRejectionLog(slog.New(slog.NewTextHandler(&out, nil)), "cluster")
		reason := errors.New("no certificate")
		for i := range 1000 {
			rejections.Add(fmt.Sprintf("192.0.2.%d", i/10), reason)
		}
		if got := strings.Count(out.String(), "\n"); got != maxLoggedSources {
			t.Errorf("a flood from 100 sources logged %d lines, want %d", got, maxLoggedSources)
		}

		out.Reset()
		time.Sleep(rejectionWindow)
		rejections.Add("192.0.2.0", reason)
		if line := out.String(); !strings.Contains(line, "from=192.0.2.0") || !strings.Contains(line, "suppressed=909") {
			t.Errorf("the next window logged %q, want the source and the number of suppressed rejections", line)
		}
	})
}
