package s3

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/wakefs/wakefs/mount/httpd"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const (
	// maxStall is how long a client may send nothing of a body.
	maxStall = 30 * time.Second
	// maxUpload is how long a body may take. The sweep deletes uncommitted shards after a day.
	maxUpload = 12 * time.Hour
)

// link reads a request's body and writes its response, and counts both.
type link struct {
	w     http.ResponseWriter
	body  io.Reader // nil once it has ended
	until time.Time

	in, out int64
	status  int  // 0 until the response has begun
	broken  bool // a write has failed
}

func (l *link) open(w http.ResponseWriter, r *http.Request) {
	l.w = w
	httpd.LimitStalls(w, r, maxStall)
	if r.ContentLength != 0 {
		l.body, l.until = r.Body, time.Now().Add(maxUpload)
	}
}

func (l *link) Read(p []byte) (int, error) {
	if l.body == nil {
		return 0, io.EOF
	}
	if time.Now().After(l.until) {
		return 0, fault.RequestTimeout.New("the body has taken more than twelve hours; use a multipart upload")
	}
	n, err := l.body.Read(p)
	l.in += int64(n)
	switch {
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

func (r response) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	r.start(r.wanted)
	n, err := r.w.Write(p)
	r.out += int64(n)
	r.broken = err != nil
	return n, err
}
