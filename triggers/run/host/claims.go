package host

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A program's locks do not leave its sandbox. One that opens a database beside an application on a
// mount would take itself for the only user, recover the journal and remove it. So a call claims
// each file that a program opens for writing, and is postponed while others use that: if they do so
// when it is opened, or when the call commits. During the commit the call locks the file itself.
// Use that begins and ends in between is an ordinary conflict.

// A short lock, such as that of one transaction or of another call's commit, is waited for.
const claimWait, claimPoll = time.Second, 20 * time.Millisecond

// An InUseError says that a claimed file is in use elsewhere.
type InUseError struct{ Path string }

func (e *InUseError) Error() string { return wait.Reason{Cause: wait.Lock, Path: e.Path}.Text() }

// claims are the files that the programs of one call have opened for writing.
type claims struct {
	files   map[fs.Ino]claim
	refused error // why the call must be repeated; nil if all files were free
}

type claim struct {
	path   string
	sqlite bool
}

const sqliteMagic = "SQLite format 3\x00"

// Claim implements command.Host.
func (h *Host) Claim(file wake.HostFile) error {
	f, ok := file.(*File)
	if !ok { // nobody else has the files of the work folder
		return nil
	}

	ino := f.f.Ino()
	if _, ok := h.claims.files[ino]; ok || f.atEnd {
		return nil
	}
	head := make([]byte, len(sqliteMagic))
	_, _ = f.f.ReadAt(h.ctx, head, 0) // what cannot be read is no database
	if h.claims.files == nil {
		h.claims.files = make(map[fs.Ino]claim)
	}
	h.claims.files[ino] = claim{f.name, string(head) == sqliteMagic}
	err := h.await(h.ctx, ino, 0, func(l fs.Lock) (bool, error) {
		held, err := h.meta.TestLock(h.ctx, l)
		return held.Type == fs.Unlock, err
	})
	if err != nil {
		h.claims.refused = err
	}
	return err
}

// RefusedClaim returns why a program could not claim a file, or nil if all were free. The call must
// then be repeated. The error is an *InUseError, or one of the metadata.
func (h *Host) RefusedClaim() error { return h.claims.refused }

// LockClaims locks all claimed files for the commit, with the errors of RefusedClaim. The caller
// must call release, also after an error.
func (h *Host) LockClaims(ctx context.Context) (release func(), err error) {
	var taken []fs.Lock
	release = func() {
		for _, l := range taken {
			l.Type = fs.Unlock
			_ = h.meta.Lock(context.WithoutCancel(ctx), l) // it fails only with the session, and its locks
		}
	}
	take := func(l fs.Lock) (bool, error) {
		err := h.meta.Lock(ctx, l)
		if fs.KindOf(err) == fs.KindWouldBlock {
			return false, nil
		}
		taken = append(taken, l)
		return true, err
	}
	owner := rand.Uint64()
	for _, ino := range slices.Sorted(maps.Keys(h.claims.files)) {
		if err := h.await(ctx, ino, owner, take); err != nil {
			return release, err
		}
	}
	return release, nil
}

// await waits until try succeeds with both kinds of lock on the whole file.
func (h *Host) await(ctx context.Context, ino fs.Ino, owner uint64, try func(fs.Lock) (bool, error)) error {
	file, deadline := h.claims.files[ino], time.Now().Add(claimWait)
	for _, flock := range []bool{false, true} {
		for {
			free, err := try(fs.Lock{Ino: ino, Flock: flock, Owner: owner, Type: fs.LockWrite, End: fs.MaxSize})
			if err != nil {
				return fmt.Errorf("cannot check the locks of %s: %w", file.path, err)
			}
			// The only mount of a node neither commits its writes when it unlocks nor drops its
			// cache when it locks, so an idle connection counts too.
			connected := file.sqlite && h.Writing != nil && h.Writing(ino)
			if free && !connected {
				break
			}
			if time.Now().After(deadline) || fs.Sleep(ctx, claimPoll) != nil {
				return &InUseError{file.path}
			}
		}
	}
	return nil
}
