package device

import (
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/keeper"
)

// With a keeper, the kernel copies each request into an inbox in kept memory. A small one is then
// copied to its worker's slot, so that the inbox is free again. The kernel still awaits the replies
// after the process has died, and the successor finds the requests in those two places.

// Keeping makes a connection outlive its process.
type Keeping struct {
	Link   *keeper.Link
	Memory *kept.Memory
	// Restrictions are more flags for mount(2). Like those of a remount, they need not be known to
	// the next process.
	Restrictions uintptr
}

// keeping is the state of a kept connection.
type keeping struct {
	Keeping
	inboxes chan *kept.Cell // idle ones

	reading sync.Mutex  // held while a request is moved from the kernel to a slot
	paused  atomic.Bool // set under reading

	inherited  []*worker                   // until Serve starts them
	requests   map[uint64]inheritedRequest // immutable
	recovering atomic.Int32                // unanswered ones, except those that wait for a lock
}

type inheritedRequest struct {
	outcome uint64
	settled bool
}

const (
	maxIdleInboxes = 2
	// maxAttempts is the number of successors that try a request, which may be what kills them.
	maxAttempts = 8
)

func newKeeping(k Keeping) *keeping {
	return &keeping{Keeping: k, inboxes: make(chan *kept.Cell, maxIdleInboxes)}
}

// OpenKept is like Open, for a connection that Keep will give to a keeper.
func OpenKept(fsys gofuse.RawFileSystem, dir string, o *gofuse.MountOptions, k Keeping, log *slog.Logger) (*Conn, error) {
	for _, s := range k.Memory.Slots() { // those of a connection that could not be resumed
		s.Free()
	}
	k.Memory.Discard(kept.Inbox)
	k.Memory.Discard(kept.Connection)
	return open(fsys, dir, o, newKeeping(k), log)
}

// Keep gives the connection to the keeper. From then on, this process must not use its own mount:
// if it were killed while it waits for a reply, it could never exit.
func (c *Conn) Keep() error { return c.kept.Link.Keep(c.dir, c.fd, c.kept.Memory.FD()) }

// agreement encodes the INIT request, its reply, and the other things that only mounting can set.
func agreement(request, reply []byte, o *gofuse.MountOptions) []byte {
	b := fs.AppendBytes(nil, request)
	b = fs.AppendBytes(b, reply)
	return fs.AppendBytes(b, fmt.Sprint(o.AllowOther, o.DirectMountFlags, o.Options))
}

// Pause leaves all unanswered and future requests to the next process. Handlers go on, but their
// replies are dropped.
func (c *Conn) Pause() {
	c.unseal()
	c.kept.reading.Lock()
	defer c.kept.reading.Unlock()
	c.kept.paused.Store(true)
	c.reader.end()
}

func (c *Conn) paused() bool { return c.kept != nil && c.kept.paused.Load() }

// readKept is read for a kept connection.
func (w *worker) readKept() error {
	k := w.kept
	k.reading.Lock()
	defer k.reading.Unlock()
	if k.paused.Load() {
		return unix.EAGAIN
	}
	inbox := k.takeInbox(w.maxMessage)
	request, err := w.readInto(inbox.Bytes())
	if err != nil {
		k.returnInbox(inbox)
		return err
	}
	if w.slot == nil {
		w.slot = k.Memory.NewSlot(smallMessage)
	}
	id := as[gofuse.InHeader](request).Unique
	if len(request) > smallMessage {
		w.slot.Begin(id, nil)
		w.in[0], w.inbox = request, inbox
		return nil
	}
	w.slot.Begin(id, request)
	w.in[0] = w.slot.Message()
	k.returnInbox(inbox)
	return nil
}

// endRequest forgets a request whose reply has been written.
func (w *worker) endRequest() {
	if w.slot != nil {
		w.slot.End()
	}
	if w.inbox != nil {
		w.kept.returnInbox(w.inbox)
		w.inbox = nil
	}
}

func (w *worker) freeSlot() {
	if w.slot != nil && !w.paused() {
		w.slot.Free()
	}
}

func (k *keeping) takeInbox(size int) *kept.Cell {
	select {
	case inbox := <-k.inboxes:
		return inbox
	default:
	}
	inbox := k.Memory.PutBlock(nil, kept.Inbox, make([]byte, unsafe.Sizeof(gofuse.InHeader{})), size)
	faultIn(inbox.Bytes())
	return inbox
}

func (k *keeping) returnInbox(inbox *kept.Cell) {
	select {
	case k.inboxes <- inbox:
	default:
		k.Memory.Free(inbox)
	}
}

// faultIn maps the pages of an inbox. A thread that is being killed takes no page fault, and the
// kernel would then fail the request that it is reading.
func faultIn(b []byte) {
	for i := 0; i < len(b); i += os.Getpagesize() {
		b[i] = 0
	}
	b[len(b)-1] = 0
}
