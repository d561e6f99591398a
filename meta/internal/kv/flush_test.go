package kv

import (
	"errors"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFlushEndsOnAFailingDisk flushes more often than there are memtables. Each flush must fail,
// commits must go on, and nothing may be lost once the disk works again. It cannot run in virtual
// time, because Pebble calls OnError with a mutex held.
func TestFlushEndsOnAFailingDisk(t *testing.T) {
	testkit.Slow(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := disk.NewFaulty(disk.NewMem())
	o := Options{FS: pebblefs.New(d), MemTable: 256 << 10, OnError: func(error) { time.Sleep(time.Millisecond) }}
	p, err := OpenPebble("db", o)
	must(err)
	commit := func(key string) {
		b := p.NewBatch()
		b.Set([]byte(key), []byte(key))
		must(p.Commit(b))
	}
	d.Add(disk.Fault{Op: disk.OpOpen, Path: "db/*.sst", Err: syscall.ENOENT})
	commit("first")
	var flushes sync.WaitGroup
	for range 4 * maxMemTables {
		flushes.Go(func() {
			if err := p.Flush(); !errors.Is(err, ErrIO) {
				t.Errorf("Flush returns %v", err)
			}
		})
	}
	flushes.Wait()
	commit("last")
	d.Heal()
	p.flushing <- struct{}{} // waits for the flush that has gone on in the background
	<-p.flushing
	must(p.Close())
	p, err = OpenPebble("db", o)
	must(err)
	if _, ok, err := p.Get([]byte("last")); !ok {
		t.Errorf("the last commit is missing: %v", err)
	}
	must(p.Close())
}
