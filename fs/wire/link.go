package wire

import (
	"bufio"
	"io"
	"net"
	"sync"
	"time"
)

// link is a framed connection, on either side. One goroutine at a time may read, and any number may
// write. Small frames from concurrent writers are coalesced into one write.
type link struct {
	nc    net.Conn
	rd    *bufio.Reader
	stall time.Duration // how long the peer may stall in the middle of a frame

	wmu     sync.Mutex
	parts   [3][]byte   // backing array of vec
	vec     net.Buffers // the write in progress
	refresh time.Time   // when to extend the write deadline
	spare   []byte      // alternates with queued (double buffering)

	metQueue bool // see shortenQueue; guarded by wmu

	qmu     sync.Mutex
	writing bool   // a goroutine holds wmu and will flush queued
	queued  []byte // small frames that arrived during a write, in order
}

const (
	// maxQueuedFrame is the largest frame that is queued for the active writer, in bytes.
	maxQueuedFrame = 4 << 10
	// maxQueuedBytes is the queue size beyond which writers wait for their own turn.
	maxQueuedBytes = 64 << 10
	// deadlinePart is how many bytes of a large frame must move within each stall timeout.
	deadlinePart = 128 << 10
	// maxFlushRounds is how often a caller flushes the queue for others before it hands over to a
	// new goroutine.
	maxFlushRounds = 4
)

func newLink(nc net.Conn, stall time.Duration) *link {
	return &link{nc: nc, rd: bufio.NewReaderSize(nc, 32<<10), stall: stall}
}

// readHeader waits for the next frame and returns its header.
func (l *link) readHeader() (header, error) {
	b, err := l.rd.Peek(headerLen)
	if err != nil {
		return header{}, err
	}
	h, err := parseHeader(b)
	if err != nil {
		return header{}, err
	}
	_, err = l.rd.Discard(headerLen)
	return h, err
}

// readBody reads the rest of a frame into msg and bulk, which must have the lengths in the header.
func (l *link) readBody(msg, bulk []byte) error {
	if len(msg)+len(bulk) > l.rd.Buffered() {
		defer l.nc.SetReadDeadline(time.Time{})
	}
	for _, part := range [...][]byte{msg, bulk} {
		for len(part) > 0 {
			n := min(len(part), deadlinePart)
			if n > l.rd.Buffered() {
				if err := l.nc.SetReadDeadline(time.Now().Add(l.stall)); err != nil {
					return err
				}
			}
			if _, err := io.ReadFull(l.rd, part[:n]); err != nil {
				return err
			}
			part = part[n:]
		}
	}
	return nil
}

// skip discards the rest of a frame.
func (l *link) skip(h header) error {
	_, err := l.rd.Discard(int(h.msg) + int(h.bulk))
	return err
}

// write sends a frame, or queues a small one for the goroutine that is already writing. Frames are
// sent in call order. b starts with headerLen bytes, which write fills in, followed by the message.
// Neither b nor bulk is retained.
//
// After an error the connection is unusable, and the caller must close it. An error in sending a
// queued frame is returned to the goroutine that flushed it.
func (l *link) write(h header, b, bulk []byte) error {
	h.msg, h.bulk = uint32(len(b)-headerLen), uint32(len(bulk))
	h.put(b)
	if len(bulk) == 0 && len(b) <= maxQueuedFrame {
		l.qmu.Lock()
		if l.writing && len(l.queued) <= maxQueuedBytes {
			l.queued = append(l.queued, b...)
			l.qmu.Unlock()
			return nil
		}
		l.qmu.Unlock()
	}
	l.wmu.Lock()
	defer l.wmu.Unlock()
	err := l.writeLocked(b, bulk)
	for range maxFlushRounds {
		if err != nil || !l.moreLocked() {
			return err
		}
		err = l.writeLocked(nil, nil)
	}
	go l.flushQueue()
	return err
}

// flushQueue writes queued frames until the queue is empty.
func (l *link) flushQueue() {
	l.wmu.Lock()
	defer l.wmu.Unlock()
	for l.moreLocked() {
		if err := l.writeLocked(nil, nil); err != nil {
			_ = l.nc.Close() // the reader then fails the connection, as a caller of write would
			return
		}
	}
}

// moreLocked reports whether frames are queued. If not, it stops further frames from being queued.
func (l *link) moreLocked() bool {
	l.qmu.Lock()
	defer l.qmu.Unlock()
	l.writing = len(l.queued) > 0
	return l.writing
}

// writeLocked writes the queued frames, then b, then bulk.
func (l *link) writeLocked(b, bulk []byte) error {
	l.qmu.Lock()
	l.writing = true
	before := l.queued
	l.queued = l.spare[:0]
	l.qmu.Unlock()
	l.spare = before
	if len(b) > deadlinePart {
		if err := l.writeLongLocked(before, nil, b); err != nil {
			return err
		}
		return l.writeLongLocked(nil, nil, bulk)
	}
	return l.writeLongLocked(before, b, bulk)
}

// writeLongLocked writes two short slices and a long one, with a deadline for each deadlinePart.
func (l *link) writeLongLocked(before, b, long []byte) error {
	first := long[:min(len(long), deadlinePart)]
	if err := l.writePartsLocked(before, b, first); err != nil {
		return err
	}
	for rest := long[len(first):]; len(rest) > 0; {
		n := min(len(rest), deadlinePart)
		began := time.Now()
		if err := l.writePartsLocked(nil, nil, rest[:n]); err != nil {
			return err
		}
		if !l.metQueue && time.Since(began) > blockedWrite {
			l.metQueue = shortenQueue(l.nc, tcpInfo(l.nc))
		}
		rest = rest[n:]
	}
	return nil
}

func (l *link) writePartsLocked(before, b, bulk []byte) error {
	if now := time.Now(); now.After(l.refresh) {
		// Extend the deadline at most every stall/2, so each write gets between stall/2 and stall.
		if err := l.nc.SetWriteDeadline(now.Add(l.stall)); err != nil {
			return err
		}
		l.refresh = now.Add(l.stall / 2)
	}
	n := 0
	for _, p := range [...][]byte{before, b, bulk} {
		if len(p) > 0 {
			l.parts[n] = p
			n++
		}
	}
	if n == 0 {
		return nil
	}
	if batch := underlying[*batchConn](l.nc); batch != nil {
		err := batch.writeAll(l.nc, l.parts[:n])
		l.parts = [3][]byte{}
		return err
	}
	if n == 1 {
		_, err := l.nc.Write(l.parts[0])
		l.parts[0] = nil
		return err
	}
	l.vec = l.parts[:n]
	_, err := l.vec.WriteTo(l.nc)
	l.parts = [3][]byte{}
	return err
}
