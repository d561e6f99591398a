package leases

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	cachingSession = fs.SessionID(1)
	writingSession = fs.SessionID(2)
)

// cachingMount returns a table in which cachingSession has cached some inodes, and its position.
func cachingMount(inodes ...fs.Ino) (*Table, uint64) {
	k := New()
	at := k.register(cachingSession)
	for _, ino := range inodes {
		k.track(cachingSession, []uint64{k.InodeKey(ino)})
	}
	return k, at
}

// startPoll starts a poll, and returns once it blocks or has ended.
func startPoll(t *testing.T, k *Table, at uint64) <-chan []fs.Change {
	got := make(chan []fs.Change, 1)
	go func() {
		if changes, _, err := k.Poll(t.Context(), cachingSession, at); err == nil {
			got <- changes
		}
	}()
	synctest.Wait()
	return got
}

func wantInvalidations(t *testing.T, got <-chan []fs.Change, want []fs.Change) {
	t.Helper()
	synctest.Wait()
	select {
	case changes := <-got:
		if !slices.Equal(changes, want) {
			t.Errorf("the poll returned %v, want %v", changes, want)
		}
	default:
		t.Errorf("the poll still waits, want %v", want)
	}
}

func TestPollOfDeadConnectionTakesNoInvalidation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, at := cachingMount(7)
		startPoll(t, k, at) // its response is lost
		live := startPoll(t, k, at)
		k.Invalidate(writingSession, []fs.Change{{Ino: 7}})
		wantInvalidations(t, live, []fs.Change{{Ino: 7}})
	})
}

func TestLateRestartOfDeadConnectionRestartsLivePoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, at := cachingMount(7)
		live := startPoll(t, k, at)
		k.register(cachingSession)
		wantInvalidations(t, live, []fs.Change{{}})
	})
}

func TestResentTxWaitsForInvalidations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, at := cachingMount(7)
		k.Invalidate(writingSession, []fs.Change{{Ino: 7}})
		resent, acknowledged := k.Invalidate(writingSession, nil), make(chan struct{})
		go func() {
			resent.Wait(t.Context())
			close(acknowledged)
		}()
		synctest.Wait()
		select {
		case <-acknowledged:
			t.Fatal("acknowledged while another mount still has the old attributes")
		default:
		}
		began := time.Now()
		startPoll(t, k, at+1)
		<-acknowledged
		if time.Since(began) > 0 {
			t.Errorf("acknowledged %v after the invalidation was confirmed", time.Since(began))
		}
	})
}

// TestReadBeforeRegistration has a session read from a new leader while it is still subscribed to
// the old one. It caches the response, so a change must wait for that lease.
func TestReadBeforeRegistration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reader, writer, ino = 1, 2, 7
		table := New()
		table.Lead([]fs.SessionInfo{{ID: reader, Name: fs.SessionMount.Name("a")}}, time.Now())
		time.Sleep(time.Minute) // the old leader's leases are over
		if _, err := Read(table, reader, func() (int, error) { return 0, nil },
			func(*int) []uint64 { return []uint64{table.InodeKey(ino)} }); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		p := table.Invalidate(writer, []fs.Change{{Ino: ino}})
		p.Wait(t.Context())
		if time.Since(start) != fs.LeaseExpiry {
			t.Errorf("the change waited for %v, want %v", time.Since(start), fs.LeaseExpiry)
		}
		if table.Renew(reader) != 0 {
			t.Error("it got a lease on what it has cached from the old leader")
		}
		if changes, next, err := table.Poll(t.Context(), reader, 1); err != nil || next != 0 || len(changes) != 1 {
			t.Errorf("its old poll returned %v, %d, %v; want it to clear its cache", changes, next, err)
		}
	})
}
