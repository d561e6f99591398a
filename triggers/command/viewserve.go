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

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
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
	go c.serve(newProtocol(c, fuse.CAP_WRITEBACK_CACHE|fuse.CAP_DONT_MASK, func(cause any) fuse.Status {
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

// The offsets in a request, and the requests that have no reply.
const (
	offsetOpcode, offsetUnique, offsetNode, offsetBody = 4, 8, 16, 40
	opForget, opInterrupt, opBatchForget               = 2, 36, 42
)

func (b *fuseBuffers) number(offset int) uint64 { return binary.NativeEndian.Uint64(b.in[offset:]) }

// serveFUSE answers the kernel's requests in turn, until the device fails. answer returns the reply
// to a request of n bytes, or nil. interrupt is told the ID of a request that has met a signal.
func serveFUSE(device *os.File, answer func(b *fuseBuffers, n int) []byte, interrupt func(unique uint64)) error {
	b := bufferPool.Get().(*fuseBuffers)
	defer bufferPool.Put(b)

	for {
		n, err := device.Read(b.in[:])
		switch op := binary.NativeEndian.Uint32(b.in[offsetOpcode:]); {
		case errors.Is(err, unix.ENOENT): // the request was interrupted
		case err != nil:
			return err
		case op == opInterrupt:
			interrupt(b.number(offsetBody))
		case op != opForget && op != opBatchForget:
			if reply := answer(b, n); len(reply) > 0 {
				_, _ = device.Write(reply) // fails if no process waits for it any more
			}
		}
	}
}

func (c *connection) serve(protocol *fuse.ProtocolServer) {
	defer close(c.ended)
	defer c.device.Close()
	err := serveFUSE(c.device, func(b *fuseBuffers, n int) []byte { return c.answer(protocol, b, n) }, func(uint64) {})

	c.mu.Lock()
	defer c.mu.Unlock()
	if !errors.Is(err, unix.ENODEV) && !errors.Is(err, unix.ECONNABORTED) && c.view != nil {
		c.view.fail(fmt.Errorf("read a request of the program's file system: %w", err))
	}
}

func (c *connection) answer(protocol *fuse.ProtocolServer, b *fuseBuffers, n int) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.view == nil || !c.view.ids.has(b.number(offsetNode)) {
		return message(-int32(unix.ESTALE), b.number(offsetUnique), nil)
	}

	c.view.call.Lock.Lock()
	defer c.view.call.Lock.Unlock()
	return b.handle(protocol, n)
}

func (b *fuseBuffers) handle(protocol *fuse.ProtocolServer, n int) []byte {
	size, status := protocol.HandleRequest([][]byte{b.in[:n]}, [][]byte{b.out[:]})
	switch {
	case !status.Ok():
		return message(-int32(status), b.number(offsetUnique), nil)
	case -fuse.Status(binary.NativeEndian.Uint32(b.out[4:])) == repliesLater:
		return nil
	}
	return b.out[:size]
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
	const code = 3
	body := binary.NativeEndian.AppendUint64(nil, e.dir.id)
	body = binary.NativeEndian.AppendUint32(body, uint32(len(e.name)))
	return message(code, 0, slices.Concat(body, make([]byte, 4), []byte(e.name), []byte{0}))
}

// message returns the reply to a request, whose code is minus an errno, or without a request's ID
// a notification.
func message(code int32, unique uint64, body []byte) []byte {
	const header = 16
	b := binary.NativeEndian.AppendUint32(nil, uint32(header+len(body)))
	b = binary.NativeEndian.AppendUint32(b, uint32(code))
	return append(binary.NativeEndian.AppendUint64(b, unique), body...)
}

// writing reports whether the kernel has a file open for writing.
func (v *view) writing() bool {
	v.call.Lock.Lock()
	defer v.call.Lock.Unlock()
	return v.writers > len(v.parked)
}
