package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/fs/testkit"
)

// slowDisk is a directory whose synced writes take as long as delay says.
type slowDisk struct {
	*gofuse.LoopbackNode
	delay *atomic.Int64 // ns
}

// WrapChild implements gofuse.NodeWrapChilder.
func (d *slowDisk) WrapChild(_ context.Context, child gofuse.InodeEmbedder) gofuse.InodeEmbedder {
	return &slowDisk{child.(*gofuse.LoopbackNode), d.delay}
}

func (d *slowDisk) Fsync(ctx context.Context, f gofuse.FileHandle, flags uint32) syscall.Errno {
	for began := time.Now(); time.Since(began) < time.Duration(d.delay.Load()); {
		time.Sleep(10 * time.Millisecond)
	}
	if s, ok := f.(gofuse.FileFsyncer); ok {
		return s.Fsync(ctx, flags)
	}
	return 0 // a directory
}

// mountSlowDisk mounts a slowDisk and returns its mount point and delay.
func mountSlowDisk(t *testing.T, dir string) (string, *atomic.Int64) {
	t.Helper()
	behind, at := filepath.Join(dir, "behind"), filepath.Join(dir, "slow")
	for _, d := range []string{behind, at} {
		if err := os.Mkdir(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	delay := new(atomic.Int64)
	root, err := gofuse.NewLoopbackRoot(behind)
	if err != nil {
		t.Fatal(err)
	}
	options := &gofuse.Options{MountOptions: fuse.MountOptions{DirectMountStrict: true}}
	server, err := gofuse.Mount(at, &slowDisk{root.(*gofuse.LoopbackNode), delay}, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		delay.Store(0)
		if err := server.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return at, delay
}

// slowDiskNode starts a node with three disks, and returns the delay of the third.
func slowDiskNode(t *testing.T) (*testNode, *atomic.Int64) {
	t.Helper()
	testkit.NeedRoot(t) // to mount a slow disk
	n := newNode(t)
	slow, delay := mountSlowDisk(t, t.TempDir())
	for _, name := range []string{"disk0", "disk1"} {
		if err := os.Mkdir(filepath.Join(n.dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
		n.flags = append(n.flags, "--disk", filepath.Join(n.dir, name))
	}
	n.flags = append(n.flags, "--disk", slow)
	n.start()
	return n, delay
}

// TestSlowDisk checks that files are still written when one of three disks stops completing its
// syncs. TestSlowDiskLatency measures how long they take.
func TestSlowDisk(t *testing.T) {
	n, delay := slowDiskNode(t)
	content := make([]byte, 200_000) // too large to be inline
	n.write("before", string(content))
	delay.Store(int64(time.Hour))
	defer delay.Store(0)
	const files = 20
	written := make(chan error, 1)
	go func() {
		var err error
		for i := range files {
			err = errors.Join(err, os.WriteFile(n.path(fmt.Sprint(i)), content, 0o644))
		}
		written <- err
	}()
	select {
	case err := <-written:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(timeout):
		t.Fatal("the files wait for the slow disk")
	}
	delay.Store(0)
	n.stop()
	n.start() // so that nothing is read from a cache
	for i := range files {
		n.expect(fmt.Sprint(i), string(content))
	}
	n.stop()
}
