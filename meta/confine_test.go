package meta

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// No invalidation says that the console has given a token to the restored copy of its folder.
func TestConfinedSessionStartsOverInAnotherFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory(t, Options{})
		scope := fs.Scope{Member: "01234567"}
		mount := openSession(t, n, scope.SessionName(fs.SessionMount.Name("box:/mnt")))
		poll := func(folder fs.Ino, done uint64) (uint64, error) {
			confined, err := mount.(fs.Confiner).Confine(&fs.Scope{Member: scope.Member, Folder: folder})
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, next, err := confined.Recalls(ctx, done)
			return next, err
		}

		at, err := poll(7, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := poll(7, at); err == nil {
			t.Error("the session starts over without a reason")
		}
		if next, err := poll(8, at); next != 0 || err != nil {
			t.Errorf("the cache outlives the folder: %v", err)
		}
	})
}
