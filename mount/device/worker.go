package device

import (
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The opcodes that this package distinguishes, from linux/fuse.h.
const (
	opRead        = 15
	opGetXattr    = 22
	opListXattr   = 23
	opReadDir     = 28
	opIoctl       = 39
	opReadDirPlus = 44
)

const (
	// smallMessage is the size up to which a request or reply needs no large buffer, in bytes.
	// During an outage, thousands of requests may be waiting.
	smallMessage = 4<<10 + fixedPart
	// fixedPart is an upper bound on the header and fixed struct of any message, in bytes.
	fixedPart = 512
	// maxXattr is the kernel's limit on an extended attribute and on the list of them, in bytes.
	maxXattr = 64 << 10
)

// worker is a goroutine that handles one request at a time.
type worker struct {
	*Conn
	in, out           [1][]byte // the request and its reply
	largeIn, largeOut *[]byte   // from Conn.buffers; nil if the small buffer is used
	smallIn, smallOut [smallMessage]byte
}

// serve is the main loop of a worker.
func (c *Conn) serve() {
	s := &worker{Conn: c}
	for c.reader.await() {
		for s.next() && s.process() {
		}
	}
}

// next reads a request. If there is none, it gives up the reader role and returns false.
func (s *worker) next() bool {
	err := s.read()
	s.predictor.recordQueue(err == nil)
	if err == unix.EAGAIN && s.predictor.shouldSpin() {
		for began := time.Now(); err == unix.EAGAIN && time.Since(began) < spinFor; {
			err = s.read()
		}
		s.predictor.recordSpin(err == nil)
	}
	if err == nil {
		return true
	}
	if err != unix.EAGAIN {
		s.end(err)
	}
	s.reader.yield()
	return false
}

// process handles the request and replies. It reports whether the worker holds the reader role
// afterwards.
func (s *worker) process() bool {
	op := as[gofuse.InHeader](s.in[0]).Opcode
	large := len(s.in[0]) > maxQuickBytes || replySize(s.in[0]) > maxQuickBytes
	t := s.reader.beforeHandle(!large && s.predictor.quick(op))
	began := time.Now()
	s.handle()
	s.predictor.recordLatency(op, time.Since(began))
	if len(s.out[0]) <= maxQuickBytes { // copying a larger reply is slow too
		t = s.reader.beforeReply(t)
	}
	s.writeReply()
	return s.reader.afterReply(t)
}

// read reads one request. The kernel requires a buffer that fits the largest.
func (s *worker) read() error {
	buf := s.buffers.Get().(*[]byte)
	n, err := unix.Read(s.fd, *buf)
	for err == unix.EINTR || err == unix.ENOENT { // ENOENT: the request was withdrawn
		n, err = unix.Read(s.fd, *buf)
	}
	if n > smallMessage {
		s.in[0], s.largeIn = (*buf)[:n], buf
		return nil
	}
	if err == nil {
		s.in[0] = append(s.smallIn[:0], (*buf)[:n]...)
	}
	s.buffers.Put(buf)
	return err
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
func (s *worker) handle() {
	s.out[0] = s.smallOut[:]
	if replySize(s.in[0]) > smallMessage-fixedPart {
		s.largeOut = s.buffers.Get().(*[]byte)
		s.out[0] = *s.largeOut
	}
	n, status := s.protocol.HandleRequest(s.in[:], s.out[:])
	if !status.Ok() { // go-fuse cannot parse the request, but the caller needs a reply
		const headerOnly = 16
		n = headerOnly
		*as[gofuse.OutHeader](s.out[0]) = gofuse.OutHeader{Length: headerOnly, Status: -int32(status), Unique: as[gofuse.InHeader](s.in[0]).Unique}
	}
	s.out[0] = s.out[0][:n]
}

// writeReply sends the reply and releases both buffers.
func (s *worker) writeReply() {
	if len(s.out[0]) > 0 {
		// ENOENT means that the caller is no longer waiting.
		if _, err := unix.Write(s.fd, s.out[0]); err != nil && err != unix.ENOENT && err != unix.ENODEV {
			s.log.Error("the kernel has refused an answer", "opcode", as[gofuse.InHeader](s.in[0]).Opcode, "err", err)
		}
		if h := as[gofuse.InHeader](s.in[0]); s.onReply != nil {
			s.onReply(h.Pid, h.Unique)
		}
	}
	for _, buf := range [...]*[]byte{s.largeIn, s.largeOut} {
		if buf != nil {
			s.buffers.Put(buf)
		}
	}
	s.in[0], s.out[0], s.largeIn, s.largeOut = nil, nil, nil, nil
}
