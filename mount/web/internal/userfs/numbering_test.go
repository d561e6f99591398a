package userfs

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// Functions number names with a package that is internal to triggers. Both must give the same name.
func TestNumberingIsThatOfFunctions(t *testing.T) {
	for _, name := range []string{
		"a", "a.csv", "a.tar.gz", ".hidden", ".hidden.txt", strings.Repeat("ä", 125) + ".csv", "a." + strings.Repeat("x", 200),
	} {
		w := waketest.New(t, map[string]string{"/in/" + name: "new", "/done/" + name: "old"})
		w.Host.Run = func(*wake.Cmd) int { return 0 }

		err := w.RunJob(w.Arrive("/in/"+name), wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Done: "/done"})
		if want := "/done/" + variant(name, 2); err != nil || !w.Exists(want) {
			t.Errorf("there is no %q in %q; %v", want, w.Files(), err)
		}
	}
}
