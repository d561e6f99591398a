package mount

import (
	"bytes"
	"context"
	"errors"
	"os"
	"runtime"
	"strconv"
	"sync"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// A function may remove, replace or move a file between the kernel's lookup and the record of its
// writer. The open then fails with ESTALE, and the kernel walks the path again. It does so only
// once (do_filp_open in fs/namei.c), so the thread's second attempt must succeed:
//
//   - If it comes without a lookup, the program has not used the name, but /proc/PID/fd or a bind
//     mount. It gets the file that it asks for.
//   - If its lookup finds a file, the mount records a writer before it replies. No function takes
//     that file away before the open.
//   - If its lookup finds none, a CREATE may follow, which needs no help from the kernel.

const (
	// maxNameRaces is how often an open starts over because the name has changed. It then takes the
	// file that had the name last, so that a program that replaces it in a loop cannot starve it.
	maxNameRaces = 8
	// retryLookups limits the lookups that count as one second attempt, since its thread may have
	// left the open. The kernel revalidates the name, then each dentry that another thread has added
	// meanwhile, and last looks the name up anew (lookup_open). With O_CREAT it locks the directory
	// after the first of these, and so needs at most three.
	retryLookups = 2 + maxNameRaces
	// retryCheck is how often the mount asks whether an expected open may still come. It does not
	// if the kernel has refused it.
	retryCheck = 5 * time.Second
	// maxBlindChecks limits the checks that keep a retry although the mount may not see what its
	// thread does. Meanwhile a reserved file does not arrive.
	maxBlindChecks = int(5 * time.Minute / retryCheck)
)

// A retry is the second attempt of a thread's open.
type retry struct {
	name     kcache.Dentry  // that the first attempt has found outdated
	ino      fs.Ino         // the file that the thread may open whatever its name, or 0
	reserved *client.Handle // a writer of ino; may be nil
	lookups  int
	check    *time.Timer
	left     bool // the last check has not found the thread in an open
	blind    int  // checks that could not look

	// A takeover may fall between the attempts, and repeats the request that it interrupts.
	request uint64 // the thread's last OPEN
	used    bool   // that was the second attempt
	record  *kept.Cell
}

// admits reports whether an OPEN is the second attempt.
func (r *retry) admits(in *gofuse.OpenIn) bool {
	repeated := r.request == in.Unique
	return r.ino == fs.Ino(in.NodeId) && repeated == r.used
}

func (r *retry) encode(thread uint32) []byte {
	b := fs.AppendUint(nil, thread)
	b = fs.AppendUint(b, r.name.Dir)
	b = fs.AppendBytes(b, r.name.Name)
	b = fs.AppendUint(b, r.ino)
	b = fs.AppendUint(b, r.request)
	b = fs.AppendBool(b, r.used)
	return fs.AppendBool(b, r.reserved != nil)
}

// restoreRetries expects the retries that the previous process has expected.
func (m *Mount) restoreRetries(ctx context.Context) error {
	for _, cell := range m.memory.Inherit(kept.Retry) {
		d := fs.Decoder{B: cell.Bytes()}
		thread := uint32(d.Uint())
		r := &retry{
			name: kcache.Dentry{Dir: fs.Ino(d.Uint()), Name: d.String()},
			ino:  fs.Ino(d.Uint()), request: d.Uint(), used: d.Bool(), record: cell,
		}

		if reserved := d.Bool(); reserved {
			var err error
			r.reserved, _, err = m.c.Reopen(ctx, r.ino, client.Write|client.Append, false)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return err
			}
		}
		m.expectRetry(thread, r)
	}
	return nil
}

// retries has the expected retries, by thread. A request takes a retry out to use it.
type retries struct {
	mu       sync.Mutex
	byThread map[uint32]*retry
}

// take removes and returns a thread's retry, or nil unless it has one that matches.
func (t *retries) take(thread uint32, matches func(*retry) bool) *retry {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byThread[thread]
	if r == nil || !matches(r) {
		return nil
	}

	r.check.Stop()
	delete(t.byThread, thread)
	return r
}

// expectRetry replaces the retry of a thread.
func (m *Mount) expectRetry(thread uint32, r *retry) {
	if m.memory != nil {
		r.record = m.memory.Put(r.record, kept.Retry, r.encode(thread))
	}

	t := &m.retries
	t.mu.Lock()
	earlier := t.byThread[thread]
	t.byThread[thread] = r
	r.check = time.AfterFunc(retryCheck, func() { m.checkRetry(thread, r) })
	t.mu.Unlock()

	m.endRetry(earlier)
}

// checkRetry ends a retry whose thread has left its open. During an outage, the thread may be in
// the open for any time. It takes two checks, because /proc shows no call of a thread that runs.
func (m *Mount) checkRetry(thread uint32, r *retry) {
	opening := isOpening(thread)
	hidden := !opening && hidesCall(thread)
	m.endRetry(m.retries.take(thread, func(current *retry) bool {
		if current != r {
			return false
		}

		if hidden {
			r.blind++
			opening = r.blind <= maxBlindChecks
		}

		over := r.left && !opening
		r.left = !opening
		r.check.Reset(retryCheck)
		return over
	}))
}

// isOpening reports whether a thread waits in a system call that opens a file by its name.
func isOpening(thread uint32) bool {
	var buf [16]byte
	field, _, _ := bytes.Cut(readProc(thread, "syscall", buf[:]), []byte{' '})
	call, err := strconv.Atoi(string(field))
	if err != nil {
		return false
	}

	const open, creat = 2, 85 // arm64 has neither
	isLegacy := runtime.GOARCH == "amd64" && (call == open || call == creat)
	return call == unix.SYS_OPENAT || call == unix.SYS_OPENAT2 || isLegacy
}

// hidesCall reports whether a thread exists, and this process may not read its system call. That
// takes the right to attach to it, which Yama denies an ordinary user on Ubuntu.
func hidesCall(thread uint32) bool {
	_, err := os.ReadFile(procPath(thread, "syscall"))
	return errors.Is(err, os.ErrPermission)
}

// endRetry releases what a retry has reserved. r may be nil.
func (m *Mount) endRetry(r *retry) {
	if r == nil {
		return
	}

	m.memory.Free(r.record)
	if r.reserved != nil {
		go m.releaseFile(m.ctx, r.reserved) // a killed caller must not wait for the end of an outage
	}
}

// openInode carries out an OPEN. KindNotFound stands for ESTALE.
func (m *Mount) openInode(r *request, in *gofuse.OpenIn, who *fs.Cred) (*client.Handle, fs.Attr, error) {
	ino := fs.Ino(in.NodeId)
	flags := openFlags(in.Flags)
	if flags&client.Write == 0 {
		return m.c.Open(r.effect(), who, ino, flags)
	}

	if second := m.retries.take(in.Pid, func(r *retry) bool { return r.admits(in) }); second != nil {
		defer m.endRetry(second)
		defer m.expectRetry(in.Pid, &retry{ino: ino, request: in.Unique, used: true})
		return m.c.Open(r.effect(), who, ino, flags)
	}

	name := m.names.of(ino)
	switch {
	case name.Dir != 0:
		h, a, err := m.c.OpenNamed(r.effect(), who, name.Dir, name.Name, ino, flags)
		if fs.KindOf(err) != fs.KindNotFound {
			return h, a, err
		}
	case !m.resumed: // it has no name, or the program has not used one
		return m.c.Open(r.effect(), who, ino, flags)
	}

	// The name has changed, or only the process before a takeover has known it.
	if lacksMemory(in.Pid) { // the kernel's NFS server opens by inode, and does not try again
		return m.c.Open(r.effect(), who, ino, flags)
	}

	m.expectRetry(in.Pid, &retry{name: name, ino: ino, request: in.Unique})
	return nil, fs.Attr{}, fs.E("open", fs.KindNotFound, name.Name, nil)
}

// lookupFor is lookup for a thread, which may be on the second attempt of an open.
func (m *Mount) lookupFor(ctx context.Context, thread uint32, name kcache.Dentry) (fs.Attr, error) {
	a, err := m.lookup(ctx, name.Dir, name.Name)
	second := m.retries.take(thread, func(r *retry) bool {
		concerned := r.name == name || err == nil && r.ino == a.Ino
		return concerned && !r.used && r.lookups < retryLookups
	})
	if second == nil {
		return a, err
	}
	defer m.endRetry(second)

	next := &retry{name: name, lookups: second.lookups + 1}
	defer m.expectRetry(thread, next)

	for races := 0; err == nil && a.IsRegular(); races++ {
		var refused error // the open will meet it again, and report it
		next.reserved, _, refused = m.c.OpenNamed(ctx, nil, name.Dir, name.Name, a.Ino, client.Write|client.Append)
		if fs.KindOf(refused) != fs.KindNotFound || races == maxNameRaces {
			next.ino = a.Ino
			m.names.forget(a.Ino) // the reply records the present name
			break
		}
		a, err = m.lookup(ctx, name.Dir, name.Name)
	}
	return a, err
}
