package kv

import (
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/disk/pebblefs"
)

// TestFullDiskAtManifest fills the disk between a flush's table and its entry in the manifest.
func TestFullDiskAtManifest(t *testing.T) {
	fillAtManifest(t, syscall.ENOSPC)
	fillAtManifest(t, syscall.EDQUOT)
}

func fillAtManifest(t *testing.T, errno error) {
	d := disk.NewFaulty(disk.NewMem())
	freed := make(chan error, 1)
	p, err := OpenPebble("db", Options{FS: pebblefs.New(d), OnError: func(err error) { d.Heal(); freed <- err }})
	if err != nil {
		t.Fatal(err)
	}
	b := p.NewBatch()
	b.Set([]byte("key"), []byte("value"))
	if err := p.Commit(b); err != nil {
		t.Fatal(err)
	}
	d.Add(disk.Fault{Op: disk.OpWrite, Path: "db/MANIFEST-*", Err: errno})
	if err := p.Flush(); err != nil || len(freed) != 1 {
		t.Errorf("the flush returned %v after %d errors", err, len(freed))
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
}

// TestFullDiskAtCheckpoint checks that a checkpoint fails instead of waiting for space, of which it
// prevents the release.
func TestFullDiskAtCheckpoint(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	p, err := OpenPebble("db", Options{FS: pebblefs.New(d), OnError: func(error) { d.Heal() }})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	d.Add(disk.Fault{Op: disk.OpWrite, Path: "copy/MANIFEST-*", Err: syscall.ENOSPC})
	if err := p.Checkpoint("copy"); err == nil {
		t.Error("the checkpoint has waited for space")
	}
}
