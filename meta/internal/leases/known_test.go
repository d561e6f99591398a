package leases

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A session that renews its lease and never confirms delays one change of an item, and no more.
func TestUnconfirmedInvalidationDelaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reader, writer = 1, 2
		table := New()
		table.register(reader)
		file := fs.Change{Ino: 5}
		table.track(reader, []uint64{table.Key(file)})

		for _, want := range []time.Duration{fs.LeaseExpiry, 0} {
			table.Renew(reader)
			began := time.Now()
			pending := table.Invalidate(writer, []fs.Change{file})
			pending.Wait(t.Context())
			if got := time.Since(began); got != want {
				t.Errorf("the change has waited for %v, want %v", got, want)
			}
		}
	})
}

func TestAdmittedSessionNeverOverflows(t *testing.T) {
	const reader, writer = 1, 2
	table := New()
	at := table.register(reader)
	keys := make([]uint64, maxTracked+1)
	for i := range keys {
		keys[i] = table.InodeKey(fs.Ino(100 + i))
	}
	if !table.Admit(reader) {
		t.Fatal("a new session is refused")
	}
	table.track(reader, keys)

	if pending := table.Invalidate(writer, []fs.Change{{Ino: 5}}); len(pending.acks) > 0 {
		t.Error("a change waits for a session that has not read the item")
	}
	if table.Admit(reader) {
		t.Error("a session that has read too much is admitted")
	}
	if _, next, err := table.PollKnown(t.Context(), reader, at); err != nil || next != 0 {
		t.Errorf("it need not start over: position %d, %v", next, err)
	}
	table.register(reader)
	if !table.Admit(reader) {
		t.Error("it is refused after it has started over")
	}
}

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
