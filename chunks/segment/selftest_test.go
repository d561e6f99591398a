package segment

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestAnyErrorFailsABadDisk breaks one kind of call. The store must fail at its first error, stay
// closed while the fault lasts, and lose nothing.
func TestAnyErrorFailsABadDisk(t *testing.T) {
	for _, op := range []disk.Op{
		disk.OpOpen, disk.OpRead, disk.OpWrite, disk.OpSync, disk.OpSyncDir, disk.OpPreallocate, disk.OpFileStat, disk.OpSpace,
	} {
		for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOENT, syscall.EACCES} {
			t.Run(string(op)+" "+errno.Error(), func(t *testing.T) {
				d := disk.NewFaulty(disk.NewMem())
				s := openStore(t, d, small)
				put(t, s, 0, 100)
				d.Add(disk.Fault{Op: op, Err: errno})
				err := s.Get(ctx, at(0), 0, make([]byte, 1))
				if err == nil {
					err = s.Put(ctx, at(1), fs.Owner{}, make([]byte, 300_000))
				}
				wantKind(t, err, fs.KindUnavailable)
				check(t, s.Close())
				if _, err := Open(d, small); err == nil {
					t.Fatal("the store opens on a bad disk")
				}
				d.Heal()
				s = openStore(t, d, small)
				wantShard(t, s, 0, 100)
				check(t, s.Close())
			})
		}
	}
}

func TestShortageFailsNoDisk(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	s := openStore(t, d, small)
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EMFILE} {
		d.Add(disk.Fault{Op: disk.OpOpen, Err: errno})
		check(t, s.SelfTest(ctx))
		d.Heal()
	}
	check(t, s.Close())
}

// TestIndexCannotSyncItsDirectory fails a call at which Pebble would end the process.
func TestIndexCannotSyncItsDirectory(t *testing.T) {
	for nth := 1; nth <= 3; nth++ {
		d := disk.NewFaulty(disk.NewMem())
		d.Add(disk.Fault{Op: disk.OpSyncDir, Path: indexDir, Nth: nth, Err: syscall.EIO})
		_, err := Open(d, small)
		wantKind(t, err, fs.KindUnavailable)
	}
}

// TestAbandonedIndexKeepsNoFileOpen checks what an unmount of the disk needs.
func TestAbandonedIndexKeepsNoFileOpen(t *testing.T) {
	dir, err := disk.MakeReal(t.TempDir())
	check(t, err)
	defer dir.Close()
	d := disk.NewFaulty(dir)
	s := openStore(t, d, Options{SegmentSize: 1 << 20, FlushInterval: time.Hour})
	put(t, s, 0, 100)
	d.Add(disk.Fault{Op: disk.OpWrite, Err: syscall.EROFS})
	wantKind(t, s.flush(), fs.KindUnavailable)
	<-s.abandoned
	check(t, s.Close())
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	check(t, err)
	for _, fd := range descriptors {
		if file, err := os.Readlink(fd); err == nil && strings.HasPrefix(file, dir.Dir()+"/") {
			t.Errorf("%s is still open", file)
		}
	}
}
