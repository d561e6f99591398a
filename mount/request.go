package mount

import (
	"context"
	"math"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// request is a FUSE request that a program waits for. It runs to completion even if the caller is
// interrupted, because a signal must not make a close or a write fail halfway (the Go runtime alone
// sends many). There are two exceptions: waiting for a lock can be interrupted, and a remote mount,
// which may wait for a long time, cancels the request of a caller that is being killed.
type request struct {
	ctx      context.Context
	m        *Mount
	id       uint64
	op       string
	start    time.Time
	cache    kcache.Request
	progress Progress        // nil unless it is an observed change
	timeout  *requestTimeout // nil unless the mount is remote
}

// begin starts a request. Each handler calls it first, and defers end.
func (m *Mount) begin(op string, h *gofuse.InHeader) request {
	r := request{ctx: m.ctx, m: m, id: h.Unique, op: op, cache: m.cache.Begin(h.Pid, h.Unique)}
	if m.o.Observe != nil {
		r.start = time.Now()
	}
	if m.remote() {
		r.timeout = m.newRequestTimeout(h.Pid)
		r.ctx = r.timeout.ctx
	}
	return r
}

// beginChange is begin for a request that writes or changes something.
func (m *Mount) beginChange(op string, h *gofuse.InHeader) request {
	r := m.begin(op, h)
	r.markChange()
	return r
}

func (r *request) markChange() {
	r.progress = r.m.o.Changes
	if r.progress != nil {
		r.progress.Begin()
	}
}

func (r *request) end() {
	if r.progress != nil {
		r.progress.End(r.ctx.Err() == nil)
	}
	if r.m.o.Observe != nil {
		r.m.o.Observe(r.op, time.Since(r.start))
	}
	if r.timeout != nil {
		r.timeout.end()
	}
}

// requestTimeout cancels a request when Options.Patience expires or the caller is killed.
type requestTimeout struct {
	ctx    context.Context
	cancel context.CancelFunc
	poll   *time.Timer
}

// killPollInterval is how often a waiting request checks whether its caller has been killed.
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
