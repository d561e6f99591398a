package heic2jpeg

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	const file = "/photos/a.heic"
	w := waketest.New(t, map[string]string{file: "data"})
	exitCode := 0
	w.Host.Run = func(cmd *wake.Cmd) int {
		if !slices.Contains(cmd.Args, "/photos/a.heic.jpg") ||
			!slices.Equal(cmd.From, []string{file}) {
			t.Errorf("runs %v, from %q", cmd, cmd.From)
		}
		return exitCode
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil {
		t.Error(err)
	}

	exitCode = 1
	w.Write(file+".jpg", "half")
	if err := Handle(w.Context, w.Arrive(file)); err != nil || w.Host.Rejected[file] == "" || len(w.Files()) != 1 {
		t.Errorf("a file that the program fails on leaves %q, rejects %q, and gives %v", w.Files(), w.Host.Rejected, err)
	}
}
