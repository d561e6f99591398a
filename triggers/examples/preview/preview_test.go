package preview

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandle(t *testing.T) {
	const file = "/office/a.b.docx"
	w := waketest.New(t, map[string]string{file: "data"})
	exitCode := 0
	w.Host.Run = func(cmd *wake.Cmd) int {
		if cmd.Args[0] == "soffice" {
			w.Write("/previews/a.b.docx/a.b.pdf", "pdf")
		} else if !slices.Contains(cmd.Args, "/previews/a.b.docx/a.b.pdf") {
			t.Errorf("runs %v", cmd)
		}
		return exitCode
	}
	if err := Handle(w.Context, w.Arrive(file)); err != nil {
		t.Error(err)
	}

	exitCode = 1
	if err := Handle(w.Context, w.Arrive(file)); err != nil || w.Host.Rejected[file] == "" || len(w.Files()) != 1 {
		t.Errorf("a file that the program fails on leaves %q, rejects %q, and gives %v", w.Files(), w.Host.Rejected, err)
	}
}

// LibreOffice exits with 0 even if it cannot load a file.
func TestNoResult(t *testing.T) {
	w := waketest.New(t, map[string]string{"/office/a.doc": "new", "/previews/a.doc/a.pdf": "old"})
	w.Host.Run = func(*wake.Cmd) int { return 0 }
	if err := Handle(w.Context, w.Arrive("/office/a.doc")); err != nil || len(w.Host.Rejected) != 1 || len(w.Files()) != 1 {
		t.Errorf("it leaves %q, rejects %q, and gives %v", w.Files(), w.Host.Rejected, err)
	}
}
