package undo

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// memDisk is a Disk in memory.
type memDisk struct {
	open    int
	failure error
}

func (d *memDisk) Create() (*kv.Pebble, func() error, error) {
	db, err := kv.OpenPebble("db", kv.Options{FS: vfs.NewMem(), Values: -1})
	d.open++
	return db, func() error { d.open--; return db.Close() }, err
}

func (d *memDisk) CheckRoom(int) error { return d.failure }

func TestScratchIsLikeMemory(t *testing.T) {
	rng := testkit.Rand(t)
	key := func() []byte { return []byte{'a' + byte(rng.IntN(26))} }
	list := func(r kv.Reader, lo, hi []byte, reverse bool, limit int) string {
		var items []string
		err := r.Scan(lo, hi, reverse, func(k, v []byte) bool {
			items = append(items, string(k)+string(v))
			return len(items) < limit
		})
		return fmt.Sprint(items, err)
	}

	for range 10 {
		base, model := kv.NewMem(), kv.NewMem()
		for range 15 {
			k := key()
			base.Set(k, nil)
			model.Set(k, nil)
		}
		st := Stage{Disk: new(memDisk), memory: 300}
		s := st.newScratch(base)
		for i := range 50 {
			k, deletes := key(), rng.IntN(2) == 0
			for _, v := range []kv.View{s, model} {
				v.Set(k, fmt.Append(nil, i))
				if deletes {
					v.Delete(k)
				}
			}

			lo, reverse, limit := key(), rng.IntN(2) == 0, 1+rng.IntN(12)
			hi := []byte{lo[0] + byte(rng.IntN(26))}
			expect(t, "scan", list(s, lo, hi, reverse, limit), list(model, lo, hi, reverse, limit))
			expect(t, "get", fmt.Sprint(s.Get(lo)), fmt.Sprint(model.Get(lo)))
			expect(t, "it is within its memory", s.recent.Size() < st.memory, true)
		}
		expect(t, "flush", s.flush(base), nil)
		expect(t, "flushed", list(base, nil, nil, false, 99), list(model, nil, nil, false, 99))
		s.close()
	}
}

func TestRehearsalOnDisk(t *testing.T) {
	_, want := sharedTable(t).undo(replaying())
	w, disk := sharedTable(t), new(memDisk)
	w.stage = Stage{Disk: disk, memory: 500}
	_, got := w.undo(replaying())
	expect(t, "outcomes", fmt.Sprint(got), fmt.Sprint(want))
	expect(t, "databases that are left", disk.open, 0)
}

// An error that wraps kv.ErrIO would stop the node.
func TestRehearsalOnFailingDisk(t *testing.T) {
	for _, failure := range []error{fs.KindNoSpace, kv.ErrIO} {
		w := tightWorld(t)
		w.call("bad", "/in", forMany("rm /d/#"))
		w.stage.Disk = &memDisk{failure: failure}
		w.stage.memory = 500
		_, err := Run(t.Context(), w.frozen(), undoBad, w, nil)
		if err == nil || errors.Is(err, kv.ErrIO) || !strings.Contains(err.Error(), "make room") {
			t.Errorf("after %v: %v", failure, err)
		}
		w.has("/d/ /in=1")
	}
}

// countedReader counts the lookups in a store, its scans, and the keys that those visit.
type countedReader struct {
	kv.Reader
	reads int
}

func (r *countedReader) Get(key []byte) ([]byte, bool, error) {
	r.reads++
	return r.Reader.Get(key)
}

func (r *countedReader) Scan(lo, hi []byte, reverse bool, fn func(k, v []byte) bool) error {
	r.reads++
	return r.Reader.Scan(lo, hi, reverse, func(k, v []byte) bool {
		r.reads++
		return fn(k, v)
	})
}

func TestDryRunReadsInProportion(t *testing.T) {
	const readsPerFile = 10
	for _, files := range []int{100, 1000} {
		w := newWorld(t)
		w.program("mkdir /d")
		for i := range files {
			w.program(fmt.Sprintf("write /d/%d x; rm /d/%[1]d", i))
		}
		w.stage = Stage{Disk: new(memDisk), memory: 64 << 10}

		r := &countedReader{Reader: w.frozen()}
		p, err := DryRun(t.Context(), r, Request{Path: "/d"}, w.Stage(), func(Progress, *Outcome) error { return nil })
		w.must(err)
		expect(t, "undone", p.Undone, uint64(files))
		if r.reads > readsPerFile*files {
			t.Errorf("%d reads for %d deletions", r.reads, files)
		}
	}
}
