package mount

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// SQLite in WAL mode coordinates its connections through a shared mapping of DATABASE-shm. Two
// mounts have separate copies of those pages, so they would overwrite each other's commits. Every
// process that has the database open holds a lock on one byte of that file, and the mount refuses
// this lock while a process on another mount holds it. SQLite retries for about ten seconds and
// then fails with "locking protocol".
//
// To distinguish the mounts, the process also gets a read lock on a marker byte that identifies its
// mount. That lock is released with the others when the file is closed, and it works with a leader
// of any release.
//
// A silent mount loses its locks only on the files that another locks, but SQLite writes the log
// and the database under the locks of DATABASE-shm. So those two files get the marker too, and a
// mount that takes the database over makes the leader fence the silent one on them.
const (
	walInUseByte = 128     // UNIX_SHM_DMS in SQLite's os_unix.c
	firstMarker  = 1 << 62 // marker bytes start here
	walWarnEvery = time.Minute
)

type walGuard struct {
	marker   int64         // this mount's byte; immutable
	started  time.Time     // immutable
	nextWarn atomic.Int64  // ns since started
	fencing  chan struct{} // holds a token while fenceOthers runs
}

func (g *walGuard) init() {
	g.marker, g.started = firstMarker+1+rand.Int64N(firstMarker/2), time.Now()
	g.fencing = make(chan struct{}, 1)
}

// others returns write locks like l on the marker bytes of all other mounts.
func (g *walGuard) others(l fs.Lock) []fs.Lock {
	return []fs.Lock{
		withRange(l, fs.LockWrite, firstMarker, g.marker-1),
		withRange(l, fs.LockWrite, g.marker+1, fs.MaxSize),
	}
}

// own returns a lock like l on this mount's marker byte.
func (g *walGuard) own(l fs.Lock, typ fs.LockType) fs.Lock {
	return withRange(l, typ, g.marker, g.marker)
}

func withRange(l fs.Lock, typ fs.LockType, start, end int64) fs.Lock {
	return fs.Lock{Ino: l.Ino, Owner: l.Owner, PID: l.PID, Type: typ, Start: start, End: end}
}

// guardWAL returns KindWouldBlock if l attaches to a WAL database that is open on another mount.
func (m *Mount) guardWAL(ctx context.Context, fh uint64, l fs.Lock) error {
	if l.Flock || l.Type == fs.Unlock || l.Start != walInUseByte || l.End != walInUseByte {
		return nil
	}
	meta := m.c.Meta()
	path, err := meta.Path(ctx, l.Ino)
	if fs.KindOf(err) == fs.KindNotFound { // unlinked
		return nil
	}
	if err != nil || !strings.HasSuffix(path, "-shm") {
		return err
	}
	if err := meta.Lock(ctx, m.wal.own(l, fs.LockRead)); err != nil {
		return err
	}
	for _, others := range m.wal.others(l) {
		held, err := meta.TestLock(ctx, others)
		if err != nil {
			return err
		}
		if held.Type == fs.Unlock {
			continue
		}
		if now := time.Since(m.wal.started); int64(now) >= m.wal.nextWarn.Load() {
			m.wal.nextWarn.Store(int64(now + walWarnEvery))
			m.log.Warn("refused to open an SQLite database in WAL mode that is open on another mount; "+
				"use it from one mount, or set PRAGMA journal_mode=DELETE", "path", strings.TrimSuffix(path, "-shm"))
		}
		if err := meta.Lock(ctx, m.wal.own(l, fs.Unlock)); err != nil {
			return err
		}
		return fs.E("lock", fs.KindWouldBlock, path, nil)
	}
	return m.markDatabase(ctx, fh, l, strings.TrimSuffix(filepath.Base(path), "-shm"))
}

// markDatabase puts the marker on the database and the log beside the file that l locks. These
// locks belong to that file's handle, and end with it.
func (m *Mount) markDatabase(ctx context.Context, fh uint64, l fs.Lock, database string) error {
	o := m.handles.get(fh)
	if o == nil {
		return nil
	}
	shm, err := m.c.GetAttr(ctx, l.Ino)
	if err != nil {
		return err
	}
	o.locksOthers.Store(true)
	for _, name := range []string{database, database + "-wal"} {
		a, err := m.c.Lookup(ctx, shm.Parent, name)
		if fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		if err != nil {
			return err
		}
		m.locks.record(a.Ino, owner{id: fh}, fh)
		if err := m.fenceOthers(ctx, fs.Lock{Ino: a.Ino, Owner: fh, PID: l.PID}); err != nil {
			return err
		}
	}
	return nil
}

// fenceOthers takes this mount's marker on a file, and for a moment those of all others.
func (m *Mount) fenceOthers(ctx context.Context, l fs.Lock) error {
	select {
	case m.wal.fencing <- struct{}{}:
		defer func() { <-m.wal.fencing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	meta := m.c.Meta()
	for _, others := range m.wal.others(l) {
		if err := meta.Lock(ctx, others); err != nil {
			return err
		}
		others.Type = fs.Unlock
		if err := meta.Lock(ctx, others); err != nil {
			return err
		}
	}
	return meta.Lock(ctx, m.wal.own(l, fs.LockRead))
}
