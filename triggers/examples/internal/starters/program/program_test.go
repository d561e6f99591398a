package program

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/inbox/a": "hello"})
	w.Host.Run = func(cmd *wake.Cmd) (exitCode int) { // in place of the program
		if _, err := cmd.Stdout.Write([]byte("packed")); err != nil {
			t.Error(err)
		}
		return 0
	}

	if err := Handle(w.Context, w.Arrive("/inbox/a")); err != nil {
		t.Fatal(err)
	}
	if got := w.Read("/outbox/a.gz"); got != "packed" {
		t.Errorf("the result is %q", got)
	}
}
