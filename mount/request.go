package mount

import (
	"context"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// request is one request of the kernel that a program waits for. It runs to its end even if the caller is interrupted: a signal must
// not make a close or a write fail halfway (the Go runtime alone sends many). Only waiting for a lock can be interrupted, and
// a mount of a distant cluster, which may wait for long, lets go of a caller that is being killed.
type request struct {
	ctx   context.Context
	m     *Mount
	op    string
	start time.Time
	news  uint64    // of beliefs, when it began
	lent  uint64    // of lent, when it began
	keep  time.Time // until when the kernel may believe the answer, if other mounts are about
	wait  *patience // of a distant mount; else nil

	thread      uint32 // the caller
	unique      uint64 // the request's ID
	revocations uint64 // of nodes, when it began
}

// begin is called first by whatever serves a request, and end, deferred, last.
func (m *Mount) begin(op string, h *gofuse.InHeader) request {
	r := request{ctx: m.life, m: m, op: op, news: m.beliefs.news.Load()}
	r.thread, r.unique, r.revocations = h.Pid, h.Unique, m.nodes.revocations.Load()
	m.replies.began(h.Pid)
	if m.o.Observe != nil {
		r.start = time.Now()
	}
	if m.shared() && m.c.Keeps() {
		r.keep, r.lent = time.Now().Add(fs.KeepFor), m.lent.position()
	}
	if m.remote() {
		r.wait = m.newPatience(h.Pid)
		r.ctx = r.wait.ctx
	}
	return r
}

func (r *request) end() {
	if r.m.o.Observe != nil {
		r.m.o.Observe(r.op, time.Since(r.start))
	}
	if r.wait != nil {
		r.wait.end()
	}
}

// patience is how long a request may wait for a cluster that does not answer: for as long as Options.Patience says and the caller lives.
type patience struct {
	ctx    context.Context
	cancel context.CancelFunc
	look   *time.Timer
}

// lookEvery is how long a killed caller may have to wait for its end.
const lookEvery = 200 * time.Millisecond

func (m *Mount) newPatience(caller uint32) *patience {
	p := &patience{}
	if m.o.Patience > 0 {
		p.ctx, p.cancel = context.WithTimeout(m.life, m.o.Patience)
	} else {
		p.ctx, p.cancel = context.WithCancel(m.life)
	}
	p.look = time.AfterFunc(math.MaxInt64, func() {
		if killed(caller) {
			p.cancel()
		} else if p.ctx.Err() == nil {
			p.look.Reset(lookEvery)
		}
	})
	p.look.Reset(lookEvery)
	return p
}

func (p *patience) end() {
	p.look.Stop()
	p.cancel()
}

func threadStatus(thread uint32) (string, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread))
	return string(b), err
}

// killed tells whether a thread is about to end, or on its way out, by SIGKILL, which any other signal that ends a program brings along.
func killed(thread uint32) bool {
	status, err := threadStatus(thread)
	if err != nil {
		return os.IsNotExist(err) && thread != 0 // 0: of another container
	}
	for line := range strings.Lines(status) {
		name, mask, _ := strings.Cut(line, ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		if pending, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64); err == nil && pending&(1<<(unix.SIGKILL-1)) != 0 {
			return true
		}
	}
	// Once it closes its files the signal is no longer pending.
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", thread))
	_, rest, _ := strings.Cut(string(b), ") ")
	fields := strings.Fields(rest)
	if err != nil || len(fields) < 7 {
		return os.IsNotExist(err)
	}
	const signaled = 0x400 // PF_SIGNALED
	flags, err := strconv.ParseUint(fields[6], 10, 64)
	return err == nil && flags&signaled != 0
}
