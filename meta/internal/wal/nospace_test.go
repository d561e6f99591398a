package wal

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// shortWrites is a disk on which overwriting takes space, as on btrfs. While it is full, a write
// stores all but its last bytes.
type shortWrites struct {
	disk.FS
	full bool
}

func (d *shortWrites) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	if err != nil || !strings.HasSuffix(name, ".wal") {
		return f, err
	}
	return shortFile{f, d}, nil
}

type shortFile struct {
	disk.File
	d *shortWrites
}

func (f shortFile) WriteAt(p []byte, off int64) (int, error) {
	if !f.d.full {
		return f.File.WriteAt(p, off)
	}
	n, err := f.File.WriteAt(p[:len(p)-16], off)
	return n, errors.Join(fs.KindNoSpace, err)
}

// TestFullDiskDuringWrite refuses a batch of which two entries have reached the file. The log must
// go on, and neither may come back, also if there was no space to remove them at once.
func TestFullDiskDuringWrite(t *testing.T) {
	for _, truncates := range []bool{true, false} {
		faulty := disk.NewFaulty(disk.NewMem())
		d := &shortWrites{FS: faulty}
		l := open(t, d, Options{})
		want := []*raft.Log{entry(1, 1, 20), entry(2, 2, 20)}
		store(t, l, want[0])

		d.full = true
		if !truncates {
			faulty.Add(disk.Fault{Op: disk.OpTruncate, Err: syscall.EDQUOT})
		}
		err := l.StoreLogs([]*raft.Log{entry(2, 1, 20), entry(3, 1, 20), entry(4, 1, 20)})
		if !errors.Is(err, fs.KindNoSpace) {
			t.Fatalf("a write to a full disk: %v", err)
		}
		expect(t, l, want[:1])

		d.full = false
		faulty.Heal()
		store(t, l, want[1])
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		expect(t, open(t, d, Options{}), want)
	}
}

// TestFullDiskDuringDeletion deletes at both ends on a disk that has no space even to rename or to
// truncate a file.
func TestFullDiskDuringDeletion(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	o := Options{Segment: 4 << 10, Prepare: 1 << 10}
	l := open(t, d, o)
	var all []*raft.Log
	for i := range uint64(100) {
		all = append(all, entry(i+1, 1, 100))
		store(t, l, all[i])
	}

	d.Add(disk.Fault{Op: disk.OpRename, Err: syscall.EDQUOT}, disk.Fault{Op: disk.OpTruncate, Err: syscall.EDQUOT})
	if err := errors.Join(l.DeleteRange(1, 40), l.DeleteRange(71, 100)); err != nil {
		t.Fatal(err)
	}
	expect(t, l, all[40:70])

	d.Heal()
	all[70] = entry(71, 2, 100)
	store(t, l, all[70])
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	expect(t, open(t, d, o), all[40:71])
}

// TestFailedSyncIsNoLackOfSpace checks that a log which has failed for good does not claim to wait
// for space.
func TestFailedSyncIsNoLackOfSpace(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	l := open(t, d, Options{})
	store(t, l, entry(1, 1, 1))
	d.Add(disk.Fault{Op: disk.OpSync, Count: 1, Err: syscall.ENOSPC})
	for index := range uint64(2) {
		if err := l.StoreLog(entry(2+index, 1, 1)); err == nil || errors.Is(err, fs.KindNoSpace) {
			t.Errorf("write %d returns %v", index, err)
		}
	}
}
