// Package device manages a mount's connection to the kernel, /dev/fuse. It mounts, dispatches
// requests to goroutines, and sends notifications. go-fuse decodes the requests and encodes the
// replies (gofuse.ProtocolServer).
//
// Open mounts a file system, and Serve handles its requests until it is unmounted. go-fuse's own
// Server blocks several threads in read(2). For each request, the kernel wakes the one that has
// slept longest, and that takes longer than most replies. This package uses a variant of the
// leader/followers pattern instead; see readerRole.
//
// OpenKept and Resume do the same for a connection that passes from one process to the next.
//
// Lock order: keeping.reading, readerRole.mu.
package device

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/kept"
)

// Conn is a mounted file system. It is safe for concurrent use.
type Conn struct {
	dir      string
	file     *os.File // owns fd, and keeps it open during notifications
	fd       int      // non-blocking
	protocol *gofuse.ProtocolServer
	offered  uint64
	log      *slog.Logger
	kept     *keeping // nil without a keeper

	onReply   func(thread uint32, unique uint64) // may be nil
	onRelease func(fh uint64) (handled func())   // may be nil

	reader     readerRole
	predictor  predictor
	workers    sync.WaitGroup
	maxMessage int       // bytes of any request or reply
	buffers    sync.Pool // *[]byte of that size

	refusing atomic.Bool
	ending   sync.Once
	gone     chan struct{}
	unseal   func() // see replace
}

// Open mounts a file system at dir: directly if o.DirectMountStrict is set, and otherwise through
// fusermount. It replaces a dead mount there. Programs that access it block until Serve is called.
// o.MaxWrite is required. The file system's Init and OnUnmount are never called.
func Open(fsys gofuse.RawFileSystem, dir string, o *gofuse.MountOptions, log *slog.Logger) (*Conn, error) {
	return open(fsys, dir, o, nil, log)
}

func open(fsys gofuse.RawFileSystem, dir string, o *gofuse.MountOptions, k *keeping, log *slog.Logger) (*Conn, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	flags := o.DirectMountFlags
	if k != nil {
		flags |= k.Restrictions
	}
	var fd int
	unseal := func() {}
	if IsDead(dir) {
		fd, unseal, err = replace(dir, o, flags, log)
	} else {
		fd, err = attach(dir, o, flags)
	}
	if err != nil {
		unseal()
		return nil, err
	}
	c := newConn(fsys, dir, fd, o, k, log)
	c.unseal = unseal
	if err = c.handshake(o); err == nil {
		err = c.prepareReader()
	}
	if err != nil {
		unseal()
		return nil, errors.Join(err, c.file.Close(), Unmount(dir, true))
	}
	return c, nil
}

func newConn(fsys gofuse.RawFileSystem, dir string, fd int, o *gofuse.MountOptions, k *keeping, log *slog.Logger) *Conn {
	// By default go-fuse recovers from a handler's panic, and the process would go on with the
	// handler's mutexes held. It must exit, so that its keeper or service starts another.
	fatal := *o
	fatal.PanicHandler = func(cause any) gofuse.Status { panic(cause) }

	c := &Conn{
		dir: dir, file: os.NewFile(uintptr(fd), "/dev/fuse"), fd: fd, protocol: gofuse.NewProtocolServer(fsys, &fatal),
		log: log, kept: k, maxMessage: max(o.MaxWrite, maxXattr) + smallMessage, gone: make(chan struct{}),
		unseal: func() {},
	}
	c.predictor.cpus = runtime.NumCPU()
	c.buffers.New = func() any { return new(make([]byte, c.maxMessage)) }
	return c
}

// handshake handles INIT, the first request.
func (c *Conn) handshake(o *gofuse.MountOptions) error {
	w := &worker{Conn: c}
	defer w.freeSlot()
	if err := w.read(); err != nil {
		return fmt.Errorf("reading the kernel's first request: %w", err)
	}
	w.negotiate()
	if c.kept != nil {
		c.kept.Memory.Put(nil, kept.Connection, agreement(w.in[0], w.out[0], o))
	}
	w.writeReply()
	return nil
}

// negotiate builds the reply to INIT.
func (w *worker) negotiate() {
	copy(w.smallIn[:], w.in[0]) // an older kernel sends a shorter struct, and the rest stays zero
	w.offered = as[gofuse.InitIn](w.smallIn[:]).Flags64()
	w.handle()
}

func (c *Conn) prepareReader() error {
	// This must follow os.NewFile, which would add a non-blocking descriptor to the runtime's
	// poller. Each request would then wake the poller.
	if err := unix.SetNonblock(c.fd, true); err != nil {
		return err
	}
	return c.reader.open(c.fd, func() { c.workers.Go(c.serve) })
}

// Offers reports whether the kernel has a capability, one of the gofuse.CAP_ constants.
func (c *Conn) Offers(capability uint64) bool { return c.offered&capability != 0 }

// OnAnswer sets a function that is called after each reply has been written, with the calling
// thread and the request's ID. Call it before Serve. The function must not block.
func (c *Conn) OnAnswer(f func(thread uint32, unique uint64)) { c.onReply = f }

// OnRelease sets a function that is called for each RELEASE before the next request is read, and
// thus in the kernel's order, which the handlers do not keep. The result is called when the request
// has been handled or refused. Call OnRelease before Serve. The function must not block.
func (c *Conn) OnRelease(f func(fh uint64) (handled func())) { c.onRelease = f }

// Serve handles requests until the connection has ended or is paused, and all handlers have
// returned.
func (c *Conn) Serve() {
	defer c.unseal()
	if c.kept != nil {
		c.serveInherited()
	}
	c.reader.begin()
	c.workers.Wait()
	if c.paused() { // the kernel's caches are still invalidated, until the process exits
		return
	}
	c.reader.close()
	_ = c.file.Close() // the connection has already ended
}

// MayWait announces that the calling handler is likely to block, so that another worker starts
// reading requests without waiting for the watchdog.
func (c *Conn) MayWait() { c.reader.preempt() }

// Refuse fails all requests from now on, also those whose handlers are running. A process calls it
// before its last flush, so that it acknowledges no write that the flush could miss.
func (c *Conn) Refuse() { c.refusing.Store(true) }

// Gone returns a channel that is closed when the connection has ended. A handler that blocks for
// long must then return.
func (c *Conn) Gone() <-chan struct{} { return c.gone }

func (c *Conn) end(why error) {
	c.ending.Do(func() {
		if why != unix.ENODEV { // unmounted, or aborted
			c.log.Error("the FUSE connection failed; unmount and mount again", "dir", c.dir, "err", why)
		}
		close(c.gone)
		c.reader.end()
	})
}

// pollProbe is a name in the root directory that go-fuse serves itself.
const pollProbe = ".go-fuse-epoll-hack"

// Ready waits until the mount serves requests. It also polls a file, so that the kernel learns that
// POLL is unsupported and never sends it again. The Go runtime polls each file that it opens, in a
// way that can block the goroutine that would have to reply.
func (c *Conn) Ready() error {
	fd, err := unix.Open(filepath.Join(c.dir, pollProbe), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	// the result does not matter
	_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
	return unix.Close(fd)
}

// as reinterprets the start of b as a protocol struct.
func as[T any](b []byte) *T {
	var t *T
	_ = b[unsafe.Sizeof(*t)-1]
	return (*T)(unsafe.Pointer(&b[0]))
}
