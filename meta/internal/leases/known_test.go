package leases

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// A session with a read in flight is sent every change, but PollKnown must not name those.
func TestPollKnownHasOnlyTrackedNames(t *testing.T) {
	const reader, writer = 1, 2
	table := New()
	at := table.register(reader)
	known, secret := fs.Change{Parent: 5, Name: "known"}, fs.Change{Parent: 6, Name: "secret"}
	table.track(reader, []uint64{table.Key(known)})
	defer table.trackAll(reader)()

	table.Invalidate(writer, []fs.Change{known})
	changes, at, err := table.PollKnown(t.Context(), reader, at)
	if err != nil || !slices.Equal(changes, []fs.Change{known}) {
		t.Fatalf("a tracked name: %v, %v", changes, err)
	}

	table.Invalidate(writer, []fs.Change{secret})
	changes, next, err := table.PollKnown(t.Context(), reader, at)
	if err != nil || next != 0 || !slices.Equal(changes, []fs.Change{{}}) {
		t.Errorf("another name: %v up to %d, %v", changes, next, err)
	}
}
