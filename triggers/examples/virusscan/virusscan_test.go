package virusscan

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

func TestHandleBatch(t *testing.T) {
	w := waketest.New(t, map[string]string{"/uploads/a": "1", "/uploads/b": "2"})
	var events []wake.Event
	for _, name := range []string{"a", "gone", "b", "a"} {
		events = append(events, w.Arrive("/uploads/"+name))
	}
	for exitCode, fails := range map[int]bool{0: false, found: false, 2: true} {
		w.Host.Run = func(cmd *wake.Cmd) int {
			if got := cmd.Args[slices.Index(cmd.Args, "/uploads/a"):]; !slices.Equal(got, []string{"/uploads/a", "/uploads/b"}) {
				t.Errorf("scans %q", got)
			}
			if !slices.Contains(cmd.Args, "--alert-encrypted") {
				t.Errorf("an archive with a password would pass: %q", cmd.Args)
			}
			return exitCode
		}
		if err := HandleBatch(w.Context, events); (err != nil) != fails {
			t.Errorf("exit code %d: %v", exitCode, err)
		}
	}
	if info, err := w.Stat(Out); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("%s: %+v, %v", Out, info, err)
	}
}
