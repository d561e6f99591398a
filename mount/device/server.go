package device

import (
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// The operations that have to be told apart here, as in linux/fuse.h.
const (
	opRead        = 15
	opGetXattr    = 22
	opListXattr   = 23
	opReadDir     = 28
	opIoctl       = 39
	opReadDirPlus = 44
)

const (
	// smallMessage is the bytes of a request or an answer that need no large buffer: thousands may wait for a cluster that is away.
	smallMessage = 4<<10 + fixedPart
	// fixedPart is more than the header and the structure of any message, bytes.
	fixedPart = 512
	// maxXattr is the kernel's bound of an extended attribute and of their list, bytes.
	maxXattr = 64 << 10
)

// worker is a goroutine that answers requests, one at a time.
type worker struct {
	*Conn
	in, out           [1][]byte // the request and its answer
	largeIn, largeOut *[]byte   // of Conn.buffers, if they are in those
	smallIn, smallOut [smallMessage]byte
}

// serve is the life of a server.
func (c *Conn) serve() {
	s := &worker{Conn: c}
	for c.reader.await() {
		for s.next() && s.process() {
		}
	}
}

// next reads a request. If there is none it has left the post.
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

// process answers the request, and tells whether the server has the post afterwards.
func (s *worker) process() bool {
	op := as[gofuse.InHeader](s.in[0]).Opcode
	large := len(s.in[0]) > maxQuickBytes || replySize(s.in[0]) > maxQuickBytes
	t := s.reader.beforeHandle(!large && s.predictor.quick(op))
	began := time.Now()
	s.handle()
	s.predictor.recordLatency(op, time.Since(began))
	if len(s.out[0]) <= maxQuickBytes { // else to copy it takes its time, too
		t = s.reader.beforeReply(t)
	}
	s.writeReply()
	return s.reader.afterReply(t)
}

// read takes a request from the kernel, which wants room for the largest.
func (s *worker) read() error {
	buf := s.buffers.Get().(*[]byte)
	n, err := unix.Read(s.fd, *buf)
	for err == unix.EINTR || err == unix.ENOENT { // the latter: it was taken back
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

// replySize is how many bytes the answer to a request may have behind its fixed part.
func replySize(request []byte) uint32 {
	switch as[gofuse.InHeader](request).Opcode {
	case opRead, opReadDir, opReadDirPlus:
		return as[gofuse.ReadIn](request).Size
	case opGetXattr, opListXattr:
		return as[gofuse.GetXAttrIn](request).Size
	case opIoctl:
		return as[gofuse.IoctlIn](request).OutSize
	}
	return 0 // or the target of a link, which is shorter than 4 KiB
}

// handle has the file system make the answer, if the request gets one.
func (s *worker) handle() {
	s.out[0] = s.smallOut[:]
	if replySize(s.in[0]) > smallMessage-fixedPart {
		s.largeOut = s.buffers.Get().(*[]byte)
		s.out[0] = *s.largeOut
	}
	n, status := s.protocol.HandleRequest(s.in[:], s.out[:])
	if !status.Ok() { // go-fuse makes no sense of it, and somebody waits
		const headerOnly = 16
		n = headerOnly
		*as[gofuse.OutHeader](s.out[0]) = gofuse.OutHeader{Length: headerOnly, Status: -int32(status), Unique: as[gofuse.InHeader](s.in[0]).Unique}
	}
	s.out[0] = s.out[0][:n]
}

// writeReply gives the kernel the answer, and lets go of both.
func (s *worker) writeReply() {
	if len(s.out[0]) > 0 {
		// ENOENT: nobody waits for it any more.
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
