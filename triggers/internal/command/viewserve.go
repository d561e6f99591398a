package command

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/sandboxinit"
)

// fuseBuffers hold one request and its reply, with their headers.
type fuseBuffers struct {
	in, out [sandboxinit.MaxTransfer + 8<<10]byte
}

var bufferPool = sync.Pool{New: func() any { return new(fuseBuffers) }}

// A connection serves the mount of a sandbox, from the view of one program after the other. See
// viewids.go for what keeps them apart.
type connection struct {
	fuse.RawFileSystem // the view
	device             *os.File
	ended              chan struct{} // closed when the mount has gone

	mu            sync.Mutex // held during a request; taken before Call.Lock
	view          *view      // nil between programs
	base, handles uint64     // for the next view
}

// connect serves a mount until the last process of its sandbox has gone, and then closes fd.
func connect(fd int, v *view) *connection {
	c := &connection{RawFileSystem: v, device: os.NewFile(uintptr(fd), "fuse"), view: v, ended: make(chan struct{})}
	go c.serve(fd, newProtocol(c, fuse.CAP_WRITEBACK_CACHE|fuse.CAP_DONT_MASK, func(cause any) fuse.Status {
		return c.view.status(fmt.Errorf("internal error in the program's file system: %v", cause))
	}))
	return c
}

func newProtocol(files fuse.RawFileSystem, capabilities uint64, onPanic func(cause any) fuse.Status) *fuse.ProtocolServer {
	return fuse.NewProtocolServer(files, &fuse.MountOptions{
		MaxWrite: sandboxinit.MaxTransfer, MaxBackground: 16, ExtraCapabilities: capabilities, PanicHandler: onPanic,
		DisableReadDirPlus: true, EnableSymlinkCaching: true, ExplicitDataCacheControl: true,
		Logger: log.New(io.Discard, "", 0), // it reports each kind of request that it does not know
	})
}

// The offsets in the header of a request, and the requests that have no reply.
const (
	offsetOpcode, offsetNode             = 4, 16
	opForget, opInterrupt, opBatchForget = 2, 36, 42
)

func (b *fuseBuffers) needsReply() bool {
	op := binary.NativeEndian.Uint32(b.in[offsetOpcode:])
	return op != opForget && op != opInterrupt && op != opBatchForget
}

// serve answers the kernel's requests in turn.
func (c *connection) serve(fd int, protocol *fuse.ProtocolServer) {
	defer close(c.ended)
	defer c.device.Close()
	b := bufferPool.Get().(*fuseBuffers)
	defer bufferPool.Put(b)

	for {
		n, err := unix.Read(fd, b.in[:])
		if err == unix.EINTR || err == unix.ENOENT { // the latter: the request was interrupted
			continue
		}
		if err != nil {
			c.noteEnd(err)
			return
		}

		if !b.needsReply() {
			continue
		}
		if size := c.answer(protocol, b, n); size > 0 {
			_, _ = unix.Write(fd, b.out[:size]) // fails if no process waits for it any more
		}
	}
}

func (c *connection) noteEnd(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != unix.ENODEV && err != unix.ECONNABORTED && c.view != nil {
		c.view.fail(fmt.Errorf("read a request of the program's file system: %w", err))
	}
}

// answer writes the reply to a request of n bytes, and returns its size.
func (c *connection) answer(protocol *fuse.ProtocolServer, b *fuseBuffers, n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.view == nil || !c.view.ids.has(binary.NativeEndian.Uint64(b.in[offsetNode:])) {
		return errorReply(b, fuse.Status(unix.ESTALE))
	}

	c.view.call.Lock.Lock()
	defer c.view.call.Lock.Unlock()
	return b.handle(protocol, n)
}

func (b *fuseBuffers) handle(protocol *fuse.ProtocolServer, n int) int {
	size, status := protocol.HandleRequest([][]byte{b.in[:n]}, [][]byte{b.out[:]})
	if !status.Ok() {
		return errorReply(b, status)
	}
	return size
}

// attach makes the connection serve a new view.
func (c *connection) attach(v *view) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v.ids.base, v.handles = c.base, c.handles
	c.RawFileSystem, c.view = v, v
}

// detach ends the requests to the view, and reports whether there was one.
func (c *connection) detach() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.view
	if v != nil {
		c.base, c.handles = v.ids.base+uint64(len(v.nodes)), v.handles
	}
	c.RawFileSystem, c.view = nil, nil
	return v != nil
}

// forget makes the kernel forget a detached view, and reports whether it has.
func (c *connection) forget(v *view) bool {
	if !v.isForgettable() {
		return false
	}
	for e := range v.ids.asked {
		_, err := c.device.Write(invalidation(e))
		if err != nil && !errors.Is(err, unix.ENOENT) { // the kernel need not have the name
			return false
		}
	}
	return true
}

// invalidation returns the notification FUSE_NOTIFY_INVAL_ENTRY for a name.
func invalidation(e entry) []byte {
	const header, code = 32, 3
	b := slices.Concat(make([]byte, header), []byte(e.name), []byte{0})
	binary.NativeEndian.PutUint32(b[0:], uint32(len(b)))
	binary.NativeEndian.PutUint32(b[4:], code)
	binary.NativeEndian.PutUint64(b[16:], e.dir.id)
	binary.NativeEndian.PutUint32(b[24:], uint32(len(e.name)))
	return b
}

// errorReply writes the reply to a request that could not be parsed, and returns its size. Both
// headers have the ID of the request at offset 8.
func errorReply(b *fuseBuffers, status fuse.Status) int {
	const size = 16
	binary.NativeEndian.PutUint32(b.out[0:], size)
	binary.NativeEndian.PutUint32(b.out[4:], uint32(-status))
	copy(b.out[8:size], b.in[8:size])
	return size
}

// writing reports whether the kernel has a file open for writing.
func (v *view) writing() bool {
	v.call.Lock.Lock()
	defer v.call.Lock.Unlock()
	return v.writers > len(v.parked)
}
