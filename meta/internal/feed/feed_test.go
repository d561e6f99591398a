package feed

import (
	"context"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOwnChangesDoNotEvictWaiter has a waiting session make more changes than the feed holds.
func TestOwnChangesDoNotEvictWaiter(t *testing.T) {
	f := New(8, 100)
	_, at, err := f.Read(t.Context(), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	got := make(chan []fs.Change, 1)
	go func() {
		list, _, err := f.Read(context.Background(), 1, at)
		if err != nil {
			t.Error(err)
		}
		got <- list
	}()
	testkit.Until(t, "the reader to block", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.waiting) == 1
	})
	for i := range 50 {
		f.Add(1, []fs.Change{{Ino: fs.Ino(i + 1)}})
	}
	f.Add(2, []fs.Change{{Ino: 777}})
	if list := <-got; !slices.Equal(list, []fs.Change{{Ino: 777}}) {
		t.Errorf("the reader got %+v", list)
	}
	for i := range 9 {
		f.Add(2, []fs.Change{{Ino: fs.Ino(i + 1)}})
	}
	if list, _, err := f.Read(t.Context(), 1, at); err != nil || !slices.Equal(list, []fs.Change{{}}) {
		t.Errorf("a reader that is too far behind got %+v, %v", list, err)
	}
}
