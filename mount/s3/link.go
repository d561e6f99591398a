package s3

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const (
	// maxStall is how long a client may send nothing of a body, or take to receive writePiece bytes.
	maxStall   = 30 * time.Second
	writePiece = 256 << 10
	// maxUpload is how long a body may take. The sweep deletes uncommitted shards after a day.
	maxUpload = 12 * time.Hour
)

// link reads a request's body and writes its response, under deadlines, and counts both.
type link struct {
	w       http.ResponseWriter
	control *http.ResponseController
	body    io.Reader // nil once it has ended
	until   time.Time

	in, out int64
	status  int  // 0 until the response has begun
	broken  bool // a write has failed
}

// The errors of setting deadlines are dropped: a closed connection fails the next read or write.

func (l *link) open(w http.ResponseWriter, r *http.Request) {
	l.w, l.control = w, http.NewResponseController(w)
	if r.ContentLength != 0 {
		now := time.Now()
		l.body, l.until = r.Body, now.Add(maxUpload)
		_ = l.control.SetReadDeadline(now.Add(maxStall)) // also for net/http, which skips an unread body
	}
}

func (l *link) Read(p []byte) (int, error) {
	if l.body == nil {
		return 0, io.EOF
	}
	now := time.Now()
	if now.After(l.until) {
		return 0, fault.RequestTimeout.New("the body has taken more than twelve hours; use a multipart upload")
	}
	_ = l.control.SetReadDeadline(now.Add(maxStall))
	n, err := l.body.Read(p)
	switch l.in += int64(n); {
	case err == io.EOF:
		l.body = nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fault.RequestTimeout.New("no more of the body has arrived for %v", maxStall)
	case err != nil:
		err = fault.IncompleteBody.New("the body ends early, after %d bytes", l.in)
	}
	return n, err
}

// start begins the response, unless that has happened.
func (l *link) start(status int) {
	if l.status == 0 {
		l.status = status
		_ = l.control.SetWriteDeadline(time.Now().Add(2 * maxStall)) // skipping a body comes first
		l.w.WriteHeader(status)
	}
}

// respond returns a writer of the response's body. The response begins with the first write, so
// that an error before it can still be sent.
func (l *link) respond(status int) io.Writer { return response{l, status} }

type response struct {
	*link
	wanted int
}

func (r response) Write(p []byte) (written int, err error) {
	for first := r.status == 0; written < len(p) && err == nil; first = false {
		if r.start(r.wanted); !first {
			_ = r.control.SetWriteDeadline(time.Now().Add(maxStall))
		}
		var n int
		n, err = r.w.Write(p[written:min(len(p), written+writePiece)])
		written += n
	}
	r.out, r.broken = r.out+int64(written), err != nil
	return written, err
}
