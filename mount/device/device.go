// Package device is a mount's connection with the kernel, /dev/fuse: it mounts, decides which goroutine takes which request, and
// sends notifications. What requests and answers look like is go-fuse's business (gofuse.ProtocolServer).
//
// Open mounts, Serve answers until the mount is gone. go-fuse's own Server has several threads wait in read(2), and the kernel wakes the one
// that has slept longest for each request, which takes longer than most answers do. See post for what is done here instead.
//
// Lock order: post.mu is a leaf.
package device

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// Conn is a mounted file system. Its methods may be called concurrently.
type Conn struct {
	dir      string
	file     *os.File // owns fd, and keeps it open for notifications that are under way
	fd       int      // does not block
	protocol *gofuse.ProtocolServer
	offered  uint64
	log      *slog.Logger
	onReply  func(thread uint32, unique uint64) // may be nil

	reader    readerRole
	predictor predictor
	workers   sync.WaitGroup
	buffers   sync.Pool // *[]byte, for the largest request or answer

	ending sync.Once
	gone   chan struct{}
}

// Open mounts a file system at dir: by itself with o.DirectMountStrict, else by fusermount. Programs that use it wait until Serve is called.
// o.MaxWrite is required. The file system's Init and OnUnmount are not called.
func Open(fsys gofuse.RawFileSystem, dir string, o *gofuse.MountOptions, log *slog.Logger) (*Conn, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	fd, err := attach(dir, o)
	if err != nil {
		return nil, err
	}
	c := &Conn{dir: dir, file: os.NewFile(uintptr(fd), "/dev/fuse"), fd: fd, protocol: gofuse.NewProtocolServer(fsys, o), log: log, gone: make(chan struct{})}
	c.predictor.cpus = runtime.NumCPU()
	size := max(o.MaxWrite, maxXattr) + smallMessage
	c.buffers.New = func() any { return new(make([]byte, size)) }
	if err = c.handshake(); err == nil {
		err = c.reader.open(fd, func() { c.workers.Go(c.serve) })
	}
	if err != nil {
		return nil, errors.Join(err, c.file.Close(), Unmount(dir, true))
	}
	return c, nil
}

// handshake answers INIT, the first request.
func (c *Conn) handshake() error {
	s := &worker{Conn: c}
	if err := s.read(); err != nil {
		return fmt.Errorf("reading the kernel's first request: %w", err)
	}
	c.offered = as[gofuse.InitIn](s.smallIn[:]).Flags64() // an older kernel's is shorter: the rest is zeros
	s.handle()
	s.writeReply()
	// Not before os.NewFile: that would give it to the runtime's poller, which each request would wake.
	return unix.SetNonblock(c.fd, true)
}

// Offers tells whether the kernel has a capability, one of gofuse.CAP_….
func (c *Conn) Offers(capability uint64) bool { return c.offered&capability != 0 }

// OnAnswer sets a function that is called, with the calling thread and the request's ID, after each
// answer was written. It must be set before Serve, and must not block.
func (c *Conn) OnAnswer(f func(thread uint32, unique uint64)) { c.onReply = f }

// Serve answers requests, and returns when the connection has ended and all handlers have returned.
func (c *Conn) Serve() {
	c.reader.begin()
	c.workers.Wait()
	c.reader.close()
	_ = c.file.Close() // it has ended
}

// MayWait is for a handler that knows that it is likely to wait: other requests are taken from now on, and not only when that is noticed.
func (c *Conn) MayWait() { c.reader.preempt() }

// Gone is closed when the connection has ended. Handlers that wait for longer than a moment have to give up then.
func (c *Conn) Gone() <-chan struct{} { return c.gone }

func (c *Conn) end(why error) {
	c.ending.Do(func() {
		if why != unix.ENODEV { // unmounted, or aborted
			c.log.Error("the connection with the kernel has failed; unmount, and mount again", "dir", c.dir, "err", why)
		}
		close(c.gone)
		c.reader.end()
	})
}

// pollProbe is a name in the root that go-fuse itself answers for.
const pollProbe = ".go-fuse-epoll-hack"

// Ready returns when the mount answers. The kernel learns by it that files cannot be polled, and never asks again: the Go runtime polls each
// file that it opens in a way that can keep the goroutine from running that is to answer.
func (c *Conn) Ready() error {
	fd, err := unix.Open(filepath.Join(c.dir, pollProbe), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0) // only the question counts
	return unix.Close(fd)
}

// as is the structure of the protocol that b begins with.
func as[T any](b []byte) *T {
	var t *T
	_ = b[unsafe.Sizeof(*t)-1]
	return (*T)(unsafe.Pointer(&b[0]))
}
