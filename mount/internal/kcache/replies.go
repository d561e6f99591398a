package kcache

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// applyWithin is the time after which a reply counts as applied, even without evidence. It is
	// shorter than the lease, after which the leader stops waiting for this mount.
	applyWithin = fs.LeaseTTL * 3 / 4
	// applyTakes is an upper bound on the CPU time that a thread needs to apply a reply.
	applyTakes = 500 * time.Microsecond
	pollEvery  = 100 * time.Microsecond
)

// replies tracks attribute replies that the kernel may not have applied yet. The calling thread
// applies a reply when it is next scheduled, so that has happened once it sends another request,
// sleeps again, or has run for a while.
type replies struct {
	count atomic.Int32 // len(m), so that most requests take no lock

	mu     sync.Mutex
	m      map[uint32]reply // by thread; 0 stands for all threads of other PID namespaces
	pruned time.Duration    // uptime
}

type reply struct {
	thread    uint32
	unique    uint64 // the request's ID
	ino       fs.Ino
	at        time.Duration // uptime
	dropTakes time.Duration // an upper bound on the CPU time for the pages that it drops
	written   bool
}

// expired reports whether a reply counts as applied, even without evidence.
func (r *reply) expired(now time.Duration) bool { return now >= r.at+applyWithin+r.dropTakes }

func (t *replies) add(r reply) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m == nil {
		t.m = make(map[uint32]reply)
	}
	t.m[r.thread] = r
	t.count.Store(int32(len(t.m)))
}

// began records a new request, which proves that its thread has applied the previous reply.
func (t *replies) began(thread uint32) {
	if t.count.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if thread != 0 {
		delete(t.m, thread)
	}
	if now := uptime(); now-t.pruned > applyWithin {
		t.pruned = now
		maps.DeleteFunc(t.m, func(_ uint32, r reply) bool { return r.expired(now) })
	}
	t.count.Store(int32(len(t.m)))
}

// written records that the kernel has received a reply.
func (t *replies) written(thread uint32, unique uint64) {
	if t.count.Load() == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if r, ok := t.m[thread]; ok && r.unique == unique {
		r.written = true
		t.m[thread] = r
	}
}

// about returns the tracked replies for an inode.
func (t *replies) about(ino fs.Ino) (list []reply) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.m {
		if r.ino == ino {
			list = append(list, r)
		}
	}
	return list
}

// pending reports whether a reply is still tracked, and whether the kernel has received it.
func (t *replies) pending(r reply) (pending, written bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, ok := t.m[r.thread]
	return ok && now.unique == r.unique, now.written
}

func (t *replies) remove(r reply) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.m[r.thread].unique == r.unique {
		delete(t.m, r.thread)
		t.count.Store(int32(len(t.m)))
	}
}

// await waits until the kernel has applied all replies for an inode that are now in flight.
func (t *replies) await(ino fs.Ino) {
	for _, r := range t.about(ino) {
		t.awaitOne(r)
	}
}

// awaitOne waits until the kernel has applied a reply, and reports whether there is evidence of it.
func (t *replies) awaitOne(r reply) (applied bool) {
	caller := threadWatch{id: r.thread, dropTakes: r.dropTakes}
	for {
		pending, written := t.pending(r)
		applied = !pending || written && caller.hasRun()
		if applied || uptime() >= r.at+applyWithin {
			break
		}
		time.Sleep(pollEvery)
	}
	if applied || r.expired(uptime()) {
		t.remove(r)
	}
	return applied
}

// threadWatch follows a thread that a reply has woken.
type threadWatch struct {
	id        uint32
	dropTakes time.Duration // of the reply
	first     time.Duration // its CPU time at the first check
}

// hasRun reports whether the thread has run past the reply. It returns false if /proc does not show
// that.
func (w *threadWatch) hasRun() bool {
	if w.id == 0 {
		return false
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.id))
	if err != nil {
		return os.IsNotExist(err)
	}
	state := string(b[bytes.LastIndexByte(b, ')')+1:])
	// A thread that drops pages sleeps uninterruptibly for each one that is being read.
	mayBeDropping := w.dropTakes > 0 && strings.HasPrefix(state, " D")
	if !strings.HasPrefix(state, " R") && !mayBeDropping {
		return true
	}
	var used time.Duration
	if b, err = os.ReadFile(fmt.Sprintf("/proc/%d/schedstat", w.id)); err == nil {
		_, err = fmt.Sscan(string(b), &used)
	}
	if w.first == 0 {
		w.first = used
	}
	return err == nil && used-w.first > applyTakes+w.dropTakes
}
