package pystats

import (
	"errors"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	const file = "/measurements/a.csv"
	w := waketest.New(t, map[string]string{file: "data"})
	exitCode := 0
	w.Host.Run = func(cmd *wake.Cmd) int {
		if !slices.Contains(cmd.Args, w.File("pystats.py")) || !slices.Contains(cmd.Args, "/statistics/a.csv.json") ||
			!slices.Equal(cmd.From, []string{file}) {
			t.Errorf("runs %v, from %q", cmd, cmd.From)
		}
		return exitCode
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil {
		t.Error(err)
	}

	exitCode = 1
	if err := Handle(w.Context, w.Arrive(file)); !errors.As(err, new(*wake.ExitError)) {
		t.Errorf("for a file that the program rejects: %v", err)
	}
	if err := Handle(w.Context, w.Arrive(file+".gone")); err != nil {
		t.Errorf("for a file that is gone: %v", err)
	}
}
