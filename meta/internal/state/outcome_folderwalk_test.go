package state

import (
	"fmt"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// seekCounter counts the lookups and the scans of a store.
type seekCounter struct {
	kv.Reader
	seeks int
}

func (r *seekCounter) Get(key []byte) ([]byte, bool, error) {
	r.seeks++
	return r.Reader.Get(key)
}

func (r *seekCounter) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	r.seeks++
	return r.Reader.Scan(lo, hi, reverse, fn)
}

func TestOtherFunctionsCostAFolderNoSeeks(t *testing.T) {
	w := withOutcomes(t)
	w.deliver("/in/a", "/in/b")
	seeks := func() int {
		r, files := &seekCounter{Reader: w.v}, 0
		w.must(OutcomesIn(r, new(QueueIndex), &FolderQuery{Folder: "/", Deep: true}, func(*fs.Outcome) error {
			files++
			return nil
		}))
		_, err := AsideOf(r, "/in")
		if err != nil || files != 2 {
			t.Fatalf("%d files, %v", files, err)
		}
		return r.seeks
	}

	alone := seeks()
	for i := range 50 {
		w.put(fs.Trigger{Name: fmt.Sprint("other", i), On: arrivalsAt(fmt.Sprintf("/other/%d/*", i))})
	}
	if beside := seeks(); beside != alone {
		t.Errorf("%d seeks beside 50 other functions, and %d without them", beside, alone)
	}
}
