package bucket

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// slowestRelay is in bytes per second. A proxy or a tunnel can take a whole upload at once and pass
// it on slowly, which hides its progress. So a response is not overdue before a link of this speed
// could have carried the upload. The kernel still notices a dead link sooner.
const slowestRelay = 8000

// upload is the body of a request. net/http may read it even after the response has arrived, so it
// only hands out copies, and none after release.
type upload struct {
	// immutable
	ctx   context.Context
	pacer *pacer // may be nil
	dog   *watchdog
	size  int
	due   time.Time // when the slowest relay would be done

	sent int // bytes; only Read uses it

	mu   sync.Mutex
	data []byte // the caller's; nil after release
}

func newUpload(ctx context.Context, data []byte, p *pacer, dog *watchdog) *upload {
	due := time.Now().Add(time.Duration(len(data)/slowestRelay) * time.Second)
	return &upload{ctx: ctx, pacer: p, dog: dog, size: len(data), due: due, data: data}
}

func (u *upload) Read(p []byte) (int, error) {
	if u.sent == u.size {
		return 0, io.EOF
	}
	n := min(len(p), u.size-u.sent)
	if u.pacer != nil {
		var pause time.Duration
		n, pause = u.pacer.reserve(n)
		u.dog.restart(pause)
		if err := fs.Sleep(u.ctx, pause); err != nil {
			return 0, err
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.data == nil {
		return 0, io.ErrClosedPipe
	}
	u.sent += copy(p[:n], u.data[u.sent:])
	if u.sent == u.size {
		u.dog.restart(time.Until(u.due))
	} else {
		u.dog.restart(0)
	}
	return n, nil
}

func (u *upload) Close() error { return nil }

// release gives the data back to the caller.
func (u *upload) release() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.data = nil
}
