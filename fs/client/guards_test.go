package client_test

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
)

// program is a process on a mount.
type program struct {
	*lockMount
	cred fs.Cred
}

func (m *lockMount) program(process uint32) *program { return &program{m, fs.Cred{Process: process}} }

func (p *program) request(ino fs.Ino, typ fs.LockType) fs.Lock {
	return fs.Lock{Ino: ino, Owner: uint64(p.cred.Process), PID: p.cred.Process, Type: typ, End: fs.MaxSize, Keep: true}
}

func (p *program) create(name string) (*client.Handle, error) {
	h, _, err := p.Create(p.w.t.Context(), &p.cred, fs.RootIno, name, 0o644, 0, client.Write)
	return h, err
}

// buffers creates a file with an uncommitted write.
func (p *program) buffers(name string) *client.Handle {
	h, err := p.create(name)
	p.w.must(err)
	p.w.must(h.WriteAt(p.w.t.Context(), []byte("late"), 0, false))
	return h
}

// TestLostLockGuardsOtherFiles lets each kind of request be the first of a mount that has lost the
// lock of a database. None may store, create or remove the journal.
func TestLostLockGuardsOtherFiles(t *testing.T) {
	for _, first := range []string{"fsync", "create", "unlink", "truncate", "unlock", "reclaim", "new leader", "crash"} {
		t.Run(first, func(t *testing.T) {
			inLockWorld(t, func(t *testing.T, w *lockWorld) { loseGuardingLock(t, w, first) })
		})
	}
}

func loseGuardingLock(t *testing.T, w *lockWorld, first string) {
	ctx := t.Context()
	refused := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, fs.KindLockLost) {
			t.Errorf("%s: %v, want a lost lock", what, err)
		}
	}
	loser, reader := w.a.program(7), w.a.program(8)
	journal, own, others := loser.buffers("journal"), loser.buffers("own"), reader.buffers("others")
	w.a.locks(loser.request(database, fs.LockWrite), loser.request(own.Ino(), fs.LockWrite))
	w.a.locks(reader.request(database+1, fs.LockRead))
	w.a.stall()
	if first == "new leader" {
		w.a.cutOff(true)
		w.newLeader()
	}
	w.b.locks(waiting(record(database, fs.LockWrite, 0)), waiting(record(database+1, fs.LockWrite, 0)))
	w.a.cutOff(false)
	changes := map[string]func() error{
		"fsync": func() error { return journal.Fsync(ctx) },
		"create": func() error {
			_, err := loser.create("second journal")
			return err
		},
		"unlink": func() error {
			_, err := loser.Unlink(ctx, &loser.cred, fs.RootIno, "journal", false)
			return err
		},
		"truncate": func() error {
			_, _, err := loser.Open(ctx, &loser.cred, journal.Ino(), client.Write|client.Truncate)
			return err
		},
	}
	switch first {
	case "unlock":
		refused(first, w.a.lock(loser.request(database, fs.Unlock)))
		changes = map[string]func() error{"fsync": changes["fsync"]}
	case "reclaim":
		w.a.resume()
	case "new leader":
		refused(first, journal.Fsync(ctx))
	case "crash":
		w.a.crash()
		for _, h := range []*client.Handle{journal, own, others} {
			w.a.InheritWriter(h.Process(), h.Ino())
		}
		_, _, err := w.a.Reopen(ctx, journal.Ino(), client.Write, false)
		if fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("reopening the journal: %v", err)
		}
		delete(changes, "fsync")
		own, _, err = w.a.Reopen(ctx, own.Ino(), client.Write, false)
		w.must(err)
		others, _, err = w.a.Reopen(ctx, others.Ino(), client.Write, false)
		w.must(err)
		w.a.Reopened()
	default:
		refused(first, changes[first]())
	}
	for what, change := range changes {
		refused("a later "+what, change())
	}
	w.must(errors.Join(own.Fsync(ctx), others.Fsync(ctx), w.a.SyncAll(ctx)))
	for name, size := range map[string]int64{"journal": 0, "own": 4, "others": 4} {
		if a, err := w.b.Lookup(ctx, fs.RootIno, name); err != nil || a.Size != size {
			t.Errorf("%s has %d bytes, want %d: %v", name, a.Size, size, err)
		}
	}
	w.a.locks(loser.request(database, fs.Unlock))
	w.must(loser.buffers("afterwards").Fsync(ctx))
}

// TestLossOutlastsRestarts restarts a mount after the loss of a lock, and after each way to end it.
func TestLossOutlastsRestarts(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		p, ino := w.a.program(7), database
		mkdir := func(name string) error {
			_, err := p.Make(t.Context(), &p.cred, &fs.Create{Parent: fs.RootIno, Name: name, Mode: fs.ModeDir})
			return err
		}
		for way, end := range map[string]func(){
			"an unlock":  func() { w.a.locks(p.request(ino, fs.Unlock)) },
			"a new lock": func() { w.a.locks(p.request(ino, fs.LockWrite)) },
			"a new lock of another owner": func() {
				l := p.request(ino, fs.LockWrite)
				l.Owner++
				w.a.locks(l)
				l.Type = fs.Unlock
				w.a.locks(l)
			},
			"an unlock by release 0.4.0": func() { // it frees only the record that it knows
				w.a.memory.Freeze()
				fd, err := unix.Dup(w.a.memory.FD())
				w.must(err)
				old, err := kept.Open(fd)
				w.must(err)
				old.Discard(kept.Locks)
				w.must(old.Close())
			},
		} {
			ino++
			w.a.locks(p.request(ino, fs.LockWrite))
			w.a.stall()
			w.b.locks(waiting(record(ino, fs.LockWrite, 0)), fs.Lock{Ino: ino, End: fs.MaxSize})
			w.a.resume()
			w.a.locks(fs.Lock{Ino: ino, Owner: 7, Type: fs.Unlock}) // of one byte
			for range 2 {
				w.a.crash()
				if err := mkdir(way); !errors.Is(err, fs.KindLockLost) {
					t.Fatalf("before %s: %v", way, err)
				}
			}
			end()
			w.a.crash()
			if err := mkdir(way); err != nil {
				t.Fatalf("after %s: %v", way, err)
			}
			w.a.locks(p.request(ino, fs.Unlock))
		}
	})
}
