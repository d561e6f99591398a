package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
)

func TestHungProbeDelaysNoReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan string, 1)
		l := &localProbe{probe: func() diagnosis.Local { return diagnosis.Local{Sandbox: <-results} }}

		results <- "first"
		for range 3 {
			began := time.Now()
			if got := l.get().Sandbox; got != "first" || time.Since(began) >= reportTimeout {
				t.Errorf("got %q after %v", got, time.Since(began))
			}
		}

		close(results)
		if got := l.get().Sandbox; got != "" {
			t.Errorf("it still reports %q", got)
		}
	})
}
