package ocr

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	const file = "/scans/a.png"
	w := waketest.New(t, map[string]string{file: "data"})
	exitCode := 0
	w.Host.Run = func(cmd *wake.Cmd) int {
		if _, err := cmd.Stdout.Write([]byte("text")); err != nil || !slices.Contains(cmd.Args, file) {
			t.Errorf("runs %v: %v", cmd, err)
		}
		return exitCode
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil {
		t.Error(err)
	}
	if got := w.Read("/text/scans/a.png.txt"); got != "text" {
		t.Errorf("got %q", got)
	}

	exitCode = 1
	if err := Handle(w.Context, w.Arrive(file)); err != nil || w.Host.Rejected[file] == "" || len(w.Files()) != 1 {
		t.Errorf("a file that the program fails on leaves %q, rejects %q, and gives %v", w.Files(), w.Host.Rejected, err)
	}
}
