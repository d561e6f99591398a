package mount

import (
	"context"
	"math/rand/v2"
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
const (
	walInUseByte = 128     // UNIX_SHM_DMS in SQLite's os_unix.c
	firstMarker  = 1 << 62 // marker bytes start here
	walWarnEvery = time.Minute
)

type walGuard struct {
	marker   int64        // this mount's byte; immutable
	started  time.Time    // immutable
	nextWarn atomic.Int64 // ns since started
}

func (g *walGuard) init() {
	g.marker, g.started = firstMarker+1+rand.Int64N(firstMarker/2), time.Now()
}

// guardWAL returns KindWouldBlock if l attaches to a WAL database that is open on another mount.
func (m *Mount) guardWAL(ctx context.Context, l fs.Lock) error {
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
	lock := func(typ fs.LockType, start, end int64) fs.Lock {
		return fs.Lock{Ino: l.Ino, Owner: l.Owner, PID: l.PID, Type: typ, Start: start, End: end}
	}
	mine := m.wal.marker
	if err := meta.Lock(ctx, lock(fs.LockRead, mine, mine)); err != nil {
		return err
	}
	for _, others := range []fs.Lock{lock(fs.LockWrite, firstMarker, mine-1), lock(fs.LockWrite, mine+1, fs.MaxSize)} {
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
		if err := meta.Lock(ctx, lock(fs.Unlock, mine, mine)); err != nil {
			return err
		}
		return fs.E("lock", fs.KindWouldBlock, path, nil)
	}
	return nil
}
