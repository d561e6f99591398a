package command

import (
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// maxTransfer limits the data of one FUSE request, in bytes.
const maxTransfer = 1 << 20

// fuseBuffers hold one request and its reply, with their headers.
type fuseBuffers struct{ in, out [maxTransfer + 8<<10]byte }

var bufferPool = sync.Pool{New: func() any { return new(fuseBuffers) }}

// serve answers the kernel's requests in turn, until the last process of the sandbox has gone and
// the mount with it. It closes fd, and returns the notes for the call's log.
func (v *view) serve(fd int) (notes []string) {
	protocol := fuse.NewProtocolServer(v, &fuse.MountOptions{
		MaxWrite: maxTransfer, MaxBackground: 16, ExtraCapabilities: fuse.CAP_WRITEBACK_CACHE | fuse.CAP_DONT_MASK,
		DisableReadDirPlus: true, EnableSymlinkCaching: true, ExplicitDataCacheControl: true,
		Logger: log.New(io.Discard, "", 0), // it reports each kind of request that it does not know
		PanicHandler: func(cause any) fuse.Status {
			return v.status(fmt.Errorf("internal error in the program's file system: %v", cause))
		},
	})
	b := bufferPool.Get().(*fuseBuffers)
	defer bufferPool.Put(b)
	for {
		n, err := unix.Read(fd, b.in[:])
		if err == unix.EINTR || err == unix.ENOENT { // the latter: the request was interrupted
			continue
		}
		if err != nil {
			if err != unix.ENODEV && err != unix.ECONNABORTED {
				v.fail(fmt.Errorf("read a request of the program's file system: %w", err))
			}
			break
		}
		v.call.Lock.Lock()
		size, status := protocol.HandleRequest([][]byte{b.in[:n]}, [][]byte{b.out[:]})
		v.call.Lock.Unlock()
		if !status.Ok() {
			size = errorReply(b, status)
		}
		if size > 0 {
			_, _ = unix.Write(fd, b.out[:size]) // fails if no process waits for it any more
		}
	}
	unix.Close(fd)
	v.call.Lock.Lock()
	defer v.call.Lock.Unlock()
	v.finish()
	return v.notes()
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
