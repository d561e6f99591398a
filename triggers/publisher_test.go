package triggers

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestPublisherOutwaitsEditor: a scan begins while an editor has moved a script aside. Withdrawing
// it would remove the function and its waiting events.
func TestPublisherOutwaitsEditor(t *testing.T) {
	w, err := fsnotify.NewWatcher() // outside virtual time, which its reader would stop
	must(t, err)
	defer w.Close()
	script := filepath.Join(t.TempDir(), "f.go")
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		p, err := NewPublisher(c.files, filepath.Dir(script), fs.Cred{}, discard)
		must(t, err)
		publishes := func() bool {
			must(t, p.sync(t.Context(), w))
			_, err := c.files.Resolve(t.Context(), Dir+"/f.go", false)
			must(t, ignoreGone(err))
			return err == nil
		}
		must(t, os.WriteFile(script, []byte(quietScript), 0o644))
		if !publishes() {
			t.Fatal("the script is not published")
		}

		must(t, os.Rename(script, script+"~"))
		saved := make(chan error, 1)
		time.AfterFunc(debounce/2, func() { saved <- os.WriteFile(script, []byte(quietScript), 0o644) })
		if !publishes() {
			t.Error("the script was withdrawn in the middle of a save")
		}
		must(t, <-saved)

		must(t, os.Remove(script))
		if publishes() {
			t.Error("the removed script is still published")
		}
	})
}
