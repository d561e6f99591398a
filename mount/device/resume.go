package device

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// Resume takes over the connection that the keeper holds. Serve first handles the requests that the
// previous process has left unanswered.
func Resume(fsys gofuse.RawFileSystem, dir string, o *gofuse.MountOptions, k Keeping, log *slog.Logger) (*Conn, error) {
	fd, err := k.Link.Resume()
	if err != nil {
		return nil, err
	}
	if err := unix.SetNonblock(fd, false); err != nil { // see Conn.prepareReader
		return nil, errors.Join(err, unix.Close(fd))
	}
	c := newConn(fsys, dir, fd, o, newKeeping(k), log)
	if err := c.resume(o); err != nil {
		return nil, errors.Join(err, c.file.Close())
	}
	return c, nil
}

func (c *Conn) resume(o *gofuse.MountOptions) error {
	state := []unix.PollFd{{Fd: int32(c.fd)}}
	if n, _ := unix.Poll(state, 0); n > 0 { // with no events requested, that is POLLERR
		return errors.New("it has been unmounted or aborted")
	}
	if err := c.repeatHandshake(o); err != nil {
		return err
	}
	if err := c.inheritRequests(); err != nil {
		return err
	}
	return c.prepareReader()
}

// repeatHandshake teaches go-fuse what was negotiated. The kernel has had the reply.
func (c *Conn) repeatHandshake(o *gofuse.MountOptions) error {
	for _, record := range c.kept.Memory.Inherit(kept.Connection) {
		d := fs.Decoder{B: record.Bytes()}
		w := &worker{Conn: c}
		w.in[0] = d.Bytes()
		w.negotiate()
		keepAsyncDirectIO(w.out[0], d.Bytes())
		if bytes.Equal(agreement(w.in[0], w.out[0], o), record.Bytes()) {
			return nil
		}
		c.kept.Memory.Free(record)
	}
	return errors.New("these settings, or this release, need other mount options")
}

// keepAsyncDirectIO copies CAP_ASYNC_DIO from the reply to INIT that the kernel has had. Releases
// up to 0.5.0 asked for it, and that is no reason to end their mounts.
func keepAsyncDirectIO(reply, earlier []byte) {
	const flags = replyHeader + int(unsafe.Offsetof(gofuse.InitOut{}.Flags))
	if min(len(reply), len(earlier)) >= flags+4 {
		had := binary.NativeEndian.Uint32(earlier[flags:]) & gofuse.CAP_ASYNC_DIO
		binary.NativeEndian.PutUint32(reply[flags:], binary.NativeEndian.Uint32(reply[flags:])|had)
	}
}

// inheritRequests prepares a worker for each request that the kernel still waits for.
func (c *Conn) inheritRequests() error {
	k := c.kept
	slots := map[uint64]*kept.Slot{}
	for _, s := range k.Memory.Slots() {
		if c.awaitsReply(s.Request()) {
			slots[s.Request()] = s
		} else {
			s.Free()
		}
	}
	inboxes := map[uint64]*kept.Cell{}
	for _, inbox := range k.Memory.Inherit(kept.Inbox) {
		id := as[gofuse.InHeader](inbox.Bytes()).Unique
		if slots[id] == nil && c.awaitsReply(id) { // it had only just been read
			slots[id] = k.Memory.NewSlot(smallMessage)
			slots[id].Begin(id, nil)
		}
		if slots[id] != nil && len(slots[id].Message()) == 0 {
			inboxes[id] = inbox
		} else {
			k.Memory.Free(inbox)
		}
	}
	k.requests = map[uint64]inheritedRequest{}
	for _, id := range slices.Sorted(maps.Keys(slots)) { // the kernel's order, for OnRelease
		s := slots[id]
		w := &worker{Conn: c, slot: s, inbox: inboxes[id]}
		if !w.findRequest() {
			return kept.Damaged("a request")
		}
		outcome, settled := s.Outcome()
		k.requests[id], k.inherited = inheritedRequest{outcome, settled}, append(k.inherited, w)
		if !w.waitsForLock() {
			k.recovering.Add(1)
		}
	}
	return nil
}

// findRequest sets the request of an inherited worker, and reports whether that is intact.
func (w *worker) findRequest() bool {
	const header = int(unsafe.Sizeof(gofuse.InHeader{}))
	b := w.slot.Message()
	if w.inbox != nil {
		b = w.inbox.Bytes()
	}
	if len(b) < header {
		return false
	}
	h := as[gofuse.InHeader](b)
	w.in[0] = b[:min(len(b), int(h.Length))]
	return h.Unique == w.slot.Request() && len(w.in[0]) == max(int(h.Length), header)
}

func (w *worker) waitsForLock() bool { return as[gofuse.InHeader](w.in[0]).Opcode == opSetLkw }

// awaitsReply asks the kernel whether a request is unanswered, by replying EAGAIN to its interrupt
// (fuse_dev_do_write in fs/fuse/dev.c). If there was one, which the previous process may have
// consumed, the kernel also sends it again.
func (c *Conn) awaitsReply(id uint64) bool {
	const interruptBit = 1
	if id == 0 || id&interruptBit != 0 {
		return false
	}
	_, err := unix.Write(c.fd, errorReply(make([]byte, replyHeader), id|interruptBit, gofuse.EAGAIN))
	return err == nil || err == unix.EINVAL
}

// serveInherited starts the inherited requests. That must precede any read: go-fuse answers EAGAIN
// to the interrupt of an unknown request, and the kernel sends that again ahead of all others.
func (c *Conn) serveInherited() {
	var begun sync.WaitGroup
	for _, w := range c.kept.inherited {
		begun.Add(1)
		handled := w.reportRelease()
		c.workers.Go(func() {
			defer handled()
			begun.Done()
			w.finishInherited()
		})
	}
	c.kept.inherited = nil
	begun.Wait()
}

func (w *worker) finishInherited() {
	defer w.freeSlot()
	if inbox := w.inbox; inbox != nil { // not reused: this process has not faulted it in
		w.inbox = nil
		defer func() {
			if !w.paused() {
				w.kept.Memory.Free(inbox)
			}
		}()
	}
	if !w.waitsForLock() {
		defer w.kept.recovering.Add(-1)
	}
	if w.waitsForLock() || w.slot.Attempt() <= maxAttempts {
		w.handle()
	} else {
		h := as[gofuse.InHeader](w.in[0])
		w.log.Error("one process after another has exited during the same request, so it fails with EIO",
			"opcode", h.Opcode, "ino", h.NodeId, "pid", h.Pid)
		w.out[0] = errorReply(w.smallOut[:], h.Unique, gofuse.EIO)
	}
	w.writeReply()
}

// Outcome reports whether a request has taken effect in an earlier process, and returns what that
// has passed to kept.Memory.Settle.
func (c *Conn) Outcome(request uint64) (outcome uint64, settled bool) {
	if c.kept == nil {
		return 0, false
	}
	r := c.kept.requests[request]
	return r.outcome, r.settled
}

// Recovering reports whether an inherited request may still introduce an inode to the kernel.
func (c *Conn) Recovering() bool { return c.kept != nil && c.kept.recovering.Load() > 0 }
