package worker

import (
	"errors"
	"io"
	"io/fs"
	"math"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// This file has the HTTP requests whose bodies need not fit in memory. The node reads the request
// body from a file that the worker has open, so it can send it again after a redirect. The worker
// pulls the response body one frame at a time. An invocation has at most one stream.

func (s *server) onStream(o protocol.Op, d *protocol.Decoder) error {
	switch o {
	case protocol.OpOpenStream:
		return s.openStream(d)
	case protocol.OpReadStream:
		return s.readStream(d)
	}
	s.closeStream()
	return d.End()
}

func (s *server) openStream(d *protocol.Decoder) error {
	r, id, offset, size := s.request(d), d.Uint(), d.Int(), d.Int()
	badRange := offset < 0 || size < 0 || size > math.MaxInt64-offset
	if id != 0 && s.files[id].flag&wake.OpenRead == 0 || badRange {
		d.Fail("bad request body")
	}
	if err := d.End(); err != nil {
		return err
	}
	var file io.ReaderAt
	if id != 0 {
		// The file is charged first, so that no request is sent that cannot be completed.
		n := int(min(size, math.MaxInt/2))
		if err := s.countRead(n); err != nil {
			s.read.Add(-int64(n))
			return err
		}
		if err := s.countWrite(n); err != nil {
			return err
		}
		// The Host gets only the range, and a request without an offset.
		file = io.NewSectionReader(sharedFile{s, id}, offset, size)
	}
	res, body, err := s.host.StreamHTTP(s.ctx, r, file, size)
	s.stream = body
	if !s.putHead(&res, err) {
		s.closeStream()
	}
	return s.checkWall()
}

// readStream fills the worker's buffer, so that a slow server costs no more operations than a fast
// one.
func (s *server) readStream(d *protocol.Decoder) error {
	want := d.Uint()
	if s.stream == nil || want > protocol.MaxData {
		d.Fail("bad read of a stream")
	}
	if err := d.End(); err != nil {
		return err
	}
	err := s.putRead(filling{s.stream}, 0, int(want))
	if _, over := errors.AsType[*budgetError](err); over {
		return err
	}
	s.c.PutError(err)
	return s.checkWall()
}

func (s *server) closeStream() {
	if s.stream != nil {
		s.stream.Close() // nothing depends on the unread rest
		s.stream = nil
	}
}

// filling reads a stream until the buffer is full, whatever the offset. Unlike io.ReadFull, it
// keeps the end of a stream distinct from a stream that was cut off.
type filling struct{ io.Reader }

func (f filling) ReadAt(p []byte, _ int64) (n int, err error) {
	for n < len(p) && err == nil {
		var got int
		got, err = f.Read(p[n:])
		n += got
	}
	return n, err
}

// sharedFile is an open file of the worker, for use by another goroutine. It fails once the file is
// closed.
type sharedFile struct {
	s  *server
	id uint64
}

func (f sharedFile) ReadAt(p []byte, off int64) (int, error) {
	f.s.hostMu.Lock()
	defer f.s.hostMu.Unlock()
	file, ok := f.s.files[f.id]
	if !ok {
		return 0, fs.ErrClosed
	}
	return file.ReadAt(p, off)
}
