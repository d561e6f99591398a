package mount

import (
	"context"
	"math"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// request is one request of the kernel that a program waits for. It runs to its end even if the caller is interrupted: a signal must
// not make a close or a write fail halfway (the Go runtime alone sends many). Only waiting for a lock can be interrupted, and
// a mount of a distant cluster, which may wait for long, lets go of a caller that is being killed.
type request struct {
	ctx     context.Context
	m       *Mount
	op      string
	start   time.Time
	cache   kcache.Request
	timeout *requestTimeout // of a distant mount; else nil
}

// begin is called first by whatever serves a request, and end, deferred, last.
func (m *Mount) begin(op string, h *gofuse.InHeader) request {
	r := request{ctx: m.ctx, m: m, op: op, cache: m.cache.Begin(h.Pid, h.Unique)}
	if m.o.Observe != nil {
		r.start = time.Now()
	}
	if m.remote() {
		r.timeout = m.newRequestTimeout(h.Pid)
		r.ctx = r.timeout.ctx
	}
	return r
}

func (r *request) end() {
	if r.m.o.Observe != nil {
		r.m.o.Observe(r.op, time.Since(r.start))
	}
	if r.timeout != nil {
		r.timeout.end()
	}
}

// requestTimeout is how long a request may wait for a cluster that does not answer: for as long as Options.Patience says and the caller lives.
type requestTimeout struct {
	ctx    context.Context
	cancel context.CancelFunc
	poll   *time.Timer
}

// killPollInterval is how long a killed caller may have to wait for its end.
const killPollInterval = 200 * time.Millisecond

func (m *Mount) newRequestTimeout(caller uint32) *requestTimeout {
	p := &requestTimeout{}
	if m.o.Patience > 0 {
		p.ctx, p.cancel = context.WithTimeout(m.ctx, m.o.Patience)
	} else {
		p.ctx, p.cancel = context.WithCancel(m.ctx)
	}
	p.poll = time.AfterFunc(math.MaxInt64, func() {
		if killed(caller) {
			p.cancel()
		} else if p.ctx.Err() == nil {
			p.poll.Reset(killPollInterval)
		}
	})
	p.poll.Reset(killPollInterval)
	return p
}

func (p *requestTimeout) end() {
	p.poll.Stop()
	p.cancel()
}
