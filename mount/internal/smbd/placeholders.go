package smbd

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// quiet is how long a client must have written nothing before its empty files count as meant. A
	// fixed delay would not do for a client that creates all names first.
	quiet = 10 * time.Second
	// maxHold ends the wait for a client that never stops writing.
	maxHold = time.Hour
	// linger is how long a client has to set the times of a file that it has closed, or to check its
	// size. It would send the file again if a function had moved that away.
	linger = 2 * time.Second
	// maxHeld limits the placeholders of one mount.
	maxHeld = 10_000
	// closers is how many files Close releases at a time. Each takes a round trip to the leader.
	closers = 64
)

// Placeholders delays the release of files that smbd has left empty, and briefly of those that it
// has written. It is safe for concurrent use, and releases no file while it holds its mutex.
type Placeholders struct {
	log        *slog.Logger
	count      atomic.Int64 // of files, so that other writers need no lock
	unreleased sync.WaitGroup

	mu      sync.Mutex
	files   map[fs.Ino]*placeholder
	clients map[uint32]*client // those with files, by their smbd
	warned  bool               // of maxHeld, since files was last empty
	closed  bool
}

type placeholder struct {
	client   *client
	release  func()
	breakOff func()      // nil if the file has its content
	expiry   *time.Timer // nil if the file has its content; see lingerLocked
}

// A client's fields are guarded by Placeholders.mu.
type client struct {
	process   uint32
	files     int
	writing   int // requests in progress
	lastWrite time.Time
	timer     *time.Timer
	lingered  chan struct{} // closed when the latest Linger has ended; nil before the first
}

// NewPlaceholders returns an empty table.
func NewPlaceholders(log *slog.Logger) *Placeholders {
	return &Placeholders{log: log, files: map[fs.Ino]*placeholder{}, clients: map[uint32]*client{}}
}

// Hold takes a file that a process has left empty, in place of an earlier hold of that file. It
// calls release exactly once: immediately if the table is full or closed. For breakOff, see
// Abandon.
func (t *Placeholders) Hold(ino fs.Ino, process uint32, release, breakOff func()) {
	t.take(ino, process, &placeholder{release: release, breakOff: breakOff})
}

// Linger is like Hold, for a file that has its content. It prolongs no earlier Linger, so that a
// file which is written every second still arrives.
func (t *Placeholders) Linger(ino fs.Ino, process uint32, release func()) {
	t.take(ino, process, &placeholder{release: release})
}

func (p *placeholder) isEmpty() bool { return p.breakOff != nil }

func (t *Placeholders) take(ino fs.Ino, process uint32, p *placeholder) {
	t.mu.Lock()
	var earlier *placeholder
	if held := t.files[ino]; held != nil && (held.isEmpty() || p.isEmpty()) {
		earlier = t.removeLocked(ino)
	}
	admitted := t.files[ino] == nil && t.admitsLocked()
	if admitted {
		t.addLocked(ino, process, p)
	}
	t.mu.Unlock()

	t.release(earlier)
	if !admitted {
		p.release()
	}
}

// Abandon breaks off and releases the empty files of a process whose client is gone in the middle
// of a copy. Their contents were still to come.
func (t *Placeholders) Abandon(process uint32) {
	t.mu.Lock()
	empty := t.removeAllLocked(func(p *placeholder) bool { return p.client.process == process && p.isEmpty() })
	t.mu.Unlock()

	for _, p := range empty {
		p.breakOff()
	}
	go t.release(empty...)
}

func (t *Placeholders) admitsLocked() bool {
	full := len(t.files) >= maxHeld
	if full && !t.warned {
		t.warned = true
		t.log.Warn("too many empty files of Samba's clients wait for their content, so further ones "+
			"arrive empty; copy fewer files at a time", "limit", maxHeld)
	}
	return !full && !t.closed
}

func (t *Placeholders) addLocked(ino fs.Ino, process uint32, p *placeholder) {
	c := t.clients[process]
	if c == nil {
		c = &client{process: process}
		c.timer = time.AfterFunc(quiet, func() { t.releaseIfQuiet(c) })
		t.clients[process] = c
	}
	c.files++
	c.noteWriteLocked()

	p.client = c
	t.files[ino] = p
	t.count.Add(1)
	t.unreleased.Add(1)

	expire := func() { t.releaseIf(ino, func(held *placeholder) bool { return held == p }) }
	if p.isEmpty() {
		p.expiry = time.AfterFunc(maxHold, expire)
	} else {
		c.lingerLocked(expire)
	}
}

// lingerLocked calls expire after linger, and after the client's earlier files have expired. Timers
// alone would not keep the order of files that were closed in quick succession.
func (c *client) lingerLocked(expire func()) {
	previous, done := c.lingered, make(chan struct{})
	c.lingered = done

	time.AfterFunc(linger, func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		expire()
	})
}

func (c *client) noteWriteLocked() {
	if c.files > 0 {
		c.lastWrite = time.Now()
		c.timer.Reset(quiet)
	}
}

// Writing records that a process writes to any file until end is called. However long the mount
// takes for that, the client is not quiet.
func (t *Placeholders) Writing(process uint32) (end func()) {
	if t.count.Load() == 0 {
		return func() {}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.clients[process]
	if c == nil {
		return func() {}
	}

	c.writing++
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		c.writing--
		c.noteWriteLocked()
	}
}

// Release releases a file if it is held.
func (t *Placeholders) Release(ino fs.Ino) {
	if t.count.Load() > 0 {
		t.releaseIf(ino, func(*placeholder) bool { return true })
	}
}

func (t *Placeholders) releaseIf(ino fs.Ino, chosen func(*placeholder) bool) {
	t.mu.Lock()
	var p *placeholder
	if chosen(t.files[ino]) {
		p = t.removeLocked(ino)
	}
	t.mu.Unlock()
	t.release(p)
}

func (t *Placeholders) releaseIfQuiet(c *client) {
	t.mu.Lock()
	var due []*placeholder
	if c.writing == 0 && time.Since(c.lastWrite) >= quiet {
		due = t.removeAllLocked(func(p *placeholder) bool { return p.client == c })
	}
	t.mu.Unlock()
	t.release(due...)
}

// Close releases all files, and holds no more. It returns when they are released, or ctx ends.
func (t *Placeholders) Close(ctx context.Context) {
	t.mu.Lock()
	t.closed = true
	all := t.removeAllLocked(func(*placeholder) bool { return true })
	t.mu.Unlock()

	for part := range slices.Chunk(all, len(all)/closers+1) {
		go t.release(part...)
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		t.unreleased.Wait()
	}()

	select {
	case <-done:
	case <-ctx.Done():
	}
}

// removeAllLocked returns the chosen files in the order of their inodes, which for new files is
// that of their creation.
func (t *Placeholders) removeAllLocked(chosen func(*placeholder) bool) (removed []*placeholder) {
	for _, ino := range slices.Sorted(maps.Keys(t.files)) {
		if chosen(t.files[ino]) {
			removed = append(removed, t.removeLocked(ino))
		}
	}
	return removed
}

// removeLocked returns nil if the file is not held.
func (t *Placeholders) removeLocked(ino fs.Ino) *placeholder {
	p := t.files[ino]
	if p == nil {
		return nil
	}

	if p.isEmpty() {
		p.expiry.Stop()
	}
	delete(t.files, ino)
	if t.count.Add(-1) == 0 {
		t.warned = false
	}

	p.client.files--
	if p.client.files == 0 {
		p.client.timer.Stop()
		delete(t.clients, p.client.process)
	}
	return p
}

func (t *Placeholders) release(removed ...*placeholder) {
	for _, p := range removed {
		if p != nil {
			p.release()
			t.unreleased.Done()
		}
	}
}
