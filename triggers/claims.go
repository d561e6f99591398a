package triggers

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A program's locks do not leave its sandbox. One that opens a database beside an application on a
// mount would take itself for the only user, recover the journal and remove it. So a call claims
// each file that a program opens for writing, and is postponed while others use that: if they do so
// when it is opened, or when the call commits. During the commit the call locks the file itself.
// Use that begins and ends in between is an ordinary conflict.

const (
	// A short lock, such as that of one transaction or of another call's commit, is waited for.
	claimWait, claimPoll = time.Second, 20 * time.Millisecond
	// claimRetry is how long a call is postponed after that.
	claimRetry = 5 * time.Second
)

// claims are the files that the programs of one call have opened for writing.
type claims struct {
	writing func(fs.Ino) bool // see Options.Writing
	files   map[fs.Ino]claim
	refused error // why the call must be repeated; nil if all files were free
}

type claim struct {
	path   string
	sqlite bool
}

const sqliteMagic = "SQLite format 3\x00"

// Claim is the optional method of a wake.HostFile that the sandbox of a program calls.
func (f *hostFile) Claim() error {
	h, ino := f.h, f.f.Ino()
	if _, ok := h.claims.files[ino]; ok {
		return nil
	}
	head := make([]byte, len(sqliteMagic))
	_, _ = f.f.ReadAt(h.ctx, head, 0) // what cannot be read is no database
	if h.claims.files == nil {
		h.claims.files = make(map[fs.Ino]claim)
	}
	h.claims.files[ino] = claim{f.name, string(head) == sqliteMagic}
	err := h.claims.await(h.ctx, ino, 0, func(l fs.Lock) (bool, error) {
		held, err := h.meta.TestLock(h.ctx, l)
		return held.Type == fs.Unlock, err
	})
	if err != nil {
		h.claims.refused = err
	}
	return err
}

// lock locks all files for the commit. The caller must call release, also after an error.
func (c *claims) lock(ctx context.Context, meta fs.Meta) (release func(), err error) {
	var taken []fs.Lock
	release = func() {
		for _, l := range taken {
			l.Type = fs.Unlock
			_ = meta.Lock(context.WithoutCancel(ctx), l) // it fails only with the session, and its locks
		}
	}
	take := func(l fs.Lock) (bool, error) {
		err := meta.Lock(ctx, l)
		if fs.KindOf(err) == fs.KindWouldBlock {
			return false, nil
		}
		taken = append(taken, l)
		return true, err
	}
	owner := rand.Uint64()
	for _, ino := range slices.Sorted(maps.Keys(c.files)) {
		if err := c.await(ctx, ino, owner, take); err != nil {
			return release, err
		}
	}
	return release, nil
}

// await waits until try succeeds with both kinds of lock on the whole file.
func (c *claims) await(ctx context.Context, ino fs.Ino, owner uint64, try func(fs.Lock) (bool, error)) error {
	file, deadline := c.files[ino], time.Now().Add(claimWait)
	for _, flock := range []bool{false, true} {
		for {
			free, err := try(fs.Lock{Ino: ino, Flock: flock, Owner: owner, Type: fs.LockWrite, End: fs.MaxSize})
			if err != nil {
				return &failoverError{err: fmt.Errorf("cannot check the locks of %s: %w", file.path, err)}
			}
			// The only mount of a node neither commits its writes when it unlocks nor drops its cache
			// when it locks, so an idle connection counts too.
			connected := file.sqlite && c.writing != nil && c.writing(ino)
			if free && !connected {
				break
			}
			if time.Now().After(deadline) || fs.Sleep(ctx, claimPoll) != nil {
				msg := fmt.Sprintf("%q is in use on a mount; the call waits until that has closed or unlocked it", file.path)
				return &functionError{msg: msg, retryAfter: claimRetry}
			}
		}
	}
	return nil
}
