package device

import (
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/kept"
)

// The opcodes that this package distinguishes, from linux/fuse.h.
const (
	opRead        = 15
	opRelease     = 18
	opGetXattr    = 22
	opListXattr   = 23
	opReadDir     = 28
	opSetLkw      = 33
	opInterrupt   = 36
	opIoctl       = 39
	opReadDirPlus = 44
)

const (
	// smallMessage is the size up to which a request or reply needs no large buffer, in bytes.
	// During an outage, thousands of requests may be waiting.
	smallMessage = 4<<10 + fixedPart
	// fixedPart is an upper bound on the header and fixed struct of any message, in bytes.
	fixedPart   = 512
	replyHeader = 16
	// maxXattr is the kernel's limit on an extended attribute and on the list of them, in bytes.
	maxXattr = 64 << 10
)

// worker is a goroutine that handles one request at a time.
type worker struct {
	*Conn
	in, out           [1][]byte // the request and its reply
	largeIn, largeOut *[]byte   // from Conn.buffers; nil if the small buffer is used
	smallIn, smallOut [smallMessage]byte

	// With a keeper, these replace smallIn and largeIn.
	slot  *kept.Slot
	inbox *kept.Cell
}

// serve is the main loop of a worker.
func (c *Conn) serve() {
	w := &worker{Conn: c}
	defer w.freeSlot()
	for c.reader.await() {
		for w.next() && w.process() {
		}
	}
}

// next reads a request. If there is none, it gives up the reader role and returns false.
func (w *worker) next() bool {
	err := w.read()
	w.predictor.recordQueue(err == nil)
	if err == unix.EAGAIN && w.predictor.shouldSpin() {
		for began := time.Now(); err == unix.EAGAIN && time.Since(began) < spinFor; {
			err = w.read()
		}
		w.predictor.recordSpin(err == nil)
	}
	if err == nil {
		return true
	}
	if err != unix.EAGAIN {
		w.end(err)
	}
	w.reader.yield()
	return false
}

// process handles the request and replies. It reports whether the worker holds the reader role
// afterwards.
func (w *worker) process() bool {
	op := as[gofuse.InHeader](w.in[0]).Opcode
	large := len(w.in[0]) > maxQuickBytes || replySize(w.in[0]) > maxQuickBytes
	handled := w.reportRelease()
	t := w.reader.beforeHandle(!large && w.predictor.quick(op))
	began := time.Now()
	w.handle()
	handled()
	w.predictor.recordLatency(op, time.Since(began))
	if len(w.out[0]) <= maxQuickBytes { // copying a larger reply is slow too
		t = w.reader.beforeReply(t)
	}
	w.writeReply()
	return w.reader.afterReply(t)
}

// reportRelease calls the function of OnRelease if the request is a RELEASE.
func (w *worker) reportRelease() (handled func()) {
	if w.onRelease == nil || as[gofuse.InHeader](w.in[0]).Opcode != opRelease {
		return func() {}
	}
	return w.onRelease(as[gofuse.ReleaseIn](w.in[0]).Fh)
}

// read reads one request. The kernel requires a buffer that fits the largest.
func (w *worker) read() error {
	if w.kept != nil {
		return w.readKept()
	}
	buf := w.buffers.Get().(*[]byte)
	request, err := w.readInto(*buf)
	if len(request) > smallMessage {
		w.in[0], w.largeIn = request, buf
		return nil
	}
	w.in[0] = append(w.smallIn[:0], request...)
	w.buffers.Put(buf)
	return err
}

func (c *Conn) readInto(buf []byte) (request []byte, err error) {
	n, err := unix.Read(c.fd, buf)
	for err == unix.EINTR || err == unix.ENOENT { // ENOENT: the request was withdrawn
		n, err = unix.Read(c.fd, buf)
	}
	return buf[:max(n, 0)], err
}

// replySize returns the maximum size of a request's reply beyond its fixed part, in bytes.
func replySize(request []byte) uint32 {
	switch as[gofuse.InHeader](request).Opcode {
	case opRead, opReadDir, opReadDirPlus:
		return as[gofuse.ReadIn](request).Size
	case opGetXattr, opListXattr:
		return as[gofuse.GetXAttrIn](request).Size
	case opIoctl:
		return as[gofuse.IoctlIn](request).OutSize
	}
	return 0 // a link's target is below 4 KiB, so it fits the small buffer
}

// handle calls the file system, which builds the reply if the request has one.
func (w *worker) handle() {
	w.out[0] = w.smallOut[:]
	if replySize(w.in[0]) > smallMessage-fixedPart {
		w.largeOut = w.buffers.Get().(*[]byte)
		w.out[0] = *w.largeOut
	}
	var n int
	var status gofuse.Status // an error if go-fuse cannot parse the request
	if !w.refused() {
		n, status = w.protocol.HandleRequest(w.in[:], w.out[:])
	}
	if w.refused() { // the kernel ignores this for a request that takes no reply
		status = gofuse.Status(unix.ENOTCONN)
	}
	if !status.Ok() {
		n = len(errorReply(w.out[0], as[gofuse.InHeader](w.in[0]).Unique, status))
	}
	w.out[0] = w.out[0][:n]
}

func (w *worker) refused() bool {
	return w.refusing.Load() && as[gofuse.InHeader](w.in[0]).Opcode != opInterrupt
}

// errorReply builds a reply in buf.
func errorReply(buf []byte, request uint64, status gofuse.Status) []byte {
	*as[gofuse.OutHeader](buf) = gofuse.OutHeader{Length: replyHeader, Status: -int32(status), Unique: request}
	return buf[:replyHeader]
}

// writeReply sends the reply and releases both buffers.
func (w *worker) writeReply() {
	if w.paused() {
		return
	}
	kept.CrashPoint()
	if len(w.out[0]) > 0 {
		// ENOENT means that the caller is no longer waiting.
		if _, err := unix.Write(w.fd, w.out[0]); err != nil && err != unix.ENOENT && err != unix.ENODEV {
			w.log.Error("the kernel rejected a reply", "opcode", as[gofuse.InHeader](w.in[0]).Opcode, "err", err)
		}
		if h := as[gofuse.InHeader](w.in[0]); w.onReply != nil {
			w.onReply(h.Pid, h.Unique)
		}
	}
	w.endRequest()
	for _, buf := range [...]*[]byte{w.largeIn, w.largeOut} {
		if buf != nil {
			w.buffers.Put(buf)
		}
	}
	w.in[0], w.out[0], w.largeIn, w.largeOut = nil, nil, nil, nil
}
