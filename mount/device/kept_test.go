package device

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/keeper"
)

// dyingServers serves a mount with one connection after another, each of which stops at a lookup.
type dyingServers struct {
	t           *testing.T
	dir, socket string
	conn        atomic.Pointer[Conn]
	stopKeeper  func()
	asks        uint64 // the capabilities that the next connection asks for
}

func newDyingServers(t *testing.T) *dyingServers {
	testkit.NeedRoot(t)
	testkit.NeedFUSE(t)
	s := &dyingServers{t: t, dir: t.TempDir(), socket: filepath.Join(t.TempDir(), "s")}
	k, err := keeper.Listen(s.socket, keeper.Options{Timeout: time.Hour, Log: slog.New(slog.DiscardHandler)})
	s.must(err)
	ctx, cancel := context.WithCancel(t.Context())
	var ended atomic.Bool
	go func() {
		if _, err := k.Run(ctx); err != nil {
			t.Error(err)
		}
		ended.Store(true)
	}()
	s.stopKeeper = func() {
		cancel()
		testkit.Until(t, "the keeper stops", ended.Load)
	}
	t.Cleanup(func() {
		s.must(unix.Unmount(s.dir, unix.MNT_FORCE|unix.MNT_DETACH))
		s.stopKeeper()
	})
	return s
}

func (s *dyingServers) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *dyingServers) next() *Conn {
	fsys := &anyFS{RawFileSystem: gofuse.NewDefaultRawFileSystem(), lookup: func(string) { s.conn.Load().Pause() }}
	o := &gofuse.MountOptions{FsName: "test", Name: "test", MaxWrite: 128 << 10, DirectMountStrict: true}
	o.ExtraCapabilities = s.asks
	log := slog.New(slog.DiscardHandler)
	link, left, err := keeper.Dial(s.t.Context(), s.socket, log)
	s.must(err)
	k, connect := Keeping{Link: link}, Resume
	if left == nil {
		k.Memory, err = kept.New()
		connect = OpenKept
	} else {
		k.Memory, err = kept.Open(left.Memory)
	}
	s.must(err)
	c, err := connect(fsys, s.dir, o, k, log)
	s.must(err)
	if left == nil {
		s.must(c.Keep())
	}
	s.conn.Store(c)
	return c
}

// exit closes what the end of a process would.
func (s *dyingServers) exit(c *Conn) {
	c.reader.close()
	s.must(errors.Join(c.file.Close(), c.kept.Memory.Close()))
	c.kept.Link.Close()
}

func (s *dyingServers) lookUp() <-chan error {
	result := make(chan error, 1)
	go func() { result <- unix.Stat(filepath.Join(s.dir, "fatal"), new(unix.Stat_t)) }()
	return result
}

func TestFatalRequestFails(t *testing.T) {
	s := newDyingServers(t)
	c := s.next()
	result := s.lookUp()
	for range 1 + maxAttempts {
		c.Serve()
		s.exit(c)
		c = s.next()
	}
	var serving sync.WaitGroup
	serving.Go(c.Serve)
	if err := <-result; err != unix.EIO {
		t.Errorf("a request that has ended each server: %v", err)
	}
	c.Pause()
	serving.Wait()
	s.exit(c)
}

// TestKeeperAbortsDuringNotification stops the keeper while its notification waits for the lock of
// a directory, which an unanswered request holds.
func TestKeeperAbortsDuringNotification(t *testing.T) {
	s := newDyingServers(t)
	c := s.next()
	result := s.lookUp()
	c.Serve()
	var notifying sync.WaitGroup
	var returned atomic.Bool
	notifying.Go(func() {
		c.DropName(fs.RootIno, "fatal")
		returned.Store(true)
	})
	testkit.Until(t, "the keeper writes the notification", func() bool { // newer kernels do not wait
		stacks := make([]byte, 1<<20)
		return returned.Load() || bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("heldMount).notify"))
	})
	s.exit(c)
	notifying.Wait()
	s.stopKeeper()
	if err := <-result; err != unix.ECONNABORTED {
		t.Errorf("a request to the aborted mount: %v", err)
	}
}

// TestResumeWithoutAsyncDirectIO takes over a mount that has a capability which earlier releases
// asked for.
func TestResumeWithoutAsyncDirectIO(t *testing.T) {
	s := newDyingServers(t)
	for _, s.asks = range []uint64{gofuse.CAP_ASYNC_DIO, 0, 0} {
		s.exit(s.next())
	}
}
