package keeper

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// heldMount is a mount whose descriptors the keeper has.
type heldMount struct {
	dir       string
	fds       []int
	notifying atomic.Int32 // the calls of notify that have not returned
}

// From linux/fuse.h. Both headers start with the message's length, and have its ID at offset 8.
const (
	replyHeader   = 16
	requestHeader = 40
	// maxRequest exceeds any request, as the kernel demands of a buffer, in bytes.
	maxRequest = 2 << 20
)

// notify writes notifications to the kernel. The caller has incremented notifying.
func (h *heldMount) notify(list []byte) {
	defer h.notifying.Add(-1)
	for len(list) >= replyHeader {
		n := int(binary.NativeEndian.Uint32(list))
		if n < replyHeader || n > len(list) {
			return
		}
		// fails only if the kernel has nothing to invalidate, or the mount is gone
		_, _ = unix.Write(h.fds[fdClone], list[:n])
		list = list[n:]
	}
}

// abort closes the descriptors, which ends the connection unless a server has them too.
//
// A notification keeps its descriptor open while it waits for a lock that a request holds. Hence
// the clone: closing the device fails the requests that the last server had read, and the others
// are refused here until all notifications have returned. That needs no privilege.
func (h *heldMount) abort() {
	closeAll(h.fds[fdDevice], h.fds[fdMemory])
	var request []byte
	for h.notifying.Load() > 0 {
		if request == nil {
			request = make([]byte, maxRequest)
		}
		if !h.refuse(request) {
			time.Sleep(10 * time.Millisecond)
		}
	}
	closeAll(h.fds[fdClone])
}

// refuse fails the next request, and reports whether there was one. The clone is non-blocking.
func (h *heldMount) refuse(request []byte) bool {
	n, err := unix.Read(h.fds[fdClone], request)
	if err != nil || n < requestHeader {
		return false
	}
	status := -int32(unix.ENOTCONN)
	binary.NativeEndian.PutUint32(request, replyHeader)
	binary.NativeEndian.PutUint32(request[4:], uint32(status))
	_, _ = unix.Write(h.fds[fdClone], request[:replyHeader]) // some requests take no reply
	return true
}

// release is like abort, but leaves all requests to a server that goes on.
func (h *heldMount) release() {
	closeAll(h.fds[fdDevice], h.fds[fdMemory])
	go func() {
		for h.notifying.Load() > 0 {
			time.Sleep(10 * time.Millisecond)
		}
		closeAll(h.fds[fdClone])
	}()
}
