package buildstore

import (
	"bufio"
	"cmp"
	"context"
	"io"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// A build can be as large as all of a node's memory, so it is read and written as a stream.

// A stream reads or writes an open file from its start.
type stream struct {
	ctx context.Context
	h   *client.Handle
	off int64
	err error // of the first read that has failed
}

func (s *stream) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.h.ReadAt(s.ctx, p, s.off)
	}
	if s.err != nil || n == 0 {
		return 0, cmp.Or(s.err, io.EOF)
	}

	s.off += int64(n)
	return n, nil
}

func (s *stream) Write(p []byte) (int, error) {
	if err := s.h.WriteAt(s.ctx, p, s.off, false); err != nil {
		return 0, err
	}

	s.off += int64(len(p))
	return len(p), nil
}

// readFile passes the present content of a file to use. It returns the error of opening or reading
// the file.
func (s *Store) readFile(ctx context.Context, ino fs.Ino, use func(io.Reader)) error {
	s.Client.Changed(fs.Change{Ino: ino, Data: true})
	h, a, err := s.Client.Open(ctx, nil, ino, client.Read)
	if err != nil {
		return err
	}

	file := &stream{ctx: ctx, h: h}
	use(bufio.NewReaderSize(file, int(min(a.Size, fs.MaxStripe))))
	return cmp.Or(file.err, h.Release(ctx))
}
