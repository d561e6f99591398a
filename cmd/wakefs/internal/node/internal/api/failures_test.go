package api

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestEachWaitUnderWayReportsALetter(t *testing.T) {
	var r reportedLetters
	letters := []fs.InvocationID{3, 5}
	want := func(began uint64, news ...fs.InvocationID) {
		t.Helper()
		if got := r.report("f", letters, began); !slices.Equal(got, news) {
			t.Errorf("the wait reports %v, want %v", got, news)
		}
	}

	first, second := r.now(), r.now()
	want(first, 3, 5)
	later := r.now()
	want(second, 3, 5)
	want(later)

	// A wait is under way while a letter is retried, and another wait reports it first.
	later = r.now()
	r.retried("f", 5)
	want(r.now(), 5)
	want(later, 5)
	want(r.now())

	r.keepOnly([]fs.Trigger{{Name: "g"}})
	want(r.now(), 3, 5)
}
