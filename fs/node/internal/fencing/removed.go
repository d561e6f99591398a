package fencing

import (
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// removalWait is how long the other nodes may take to learn of a removal. They poll once a second.
const removalWait = 10 * time.Second

// removalPoll is how often they are asked during that time.
const removalPoll = 250 * time.Millisecond

// ConfirmRemoval is called when a peer rejects this node, and returns the error to exit with. It
// deletes the keys only if a majority of the other nodes reject it, because a machine restored from
// an image older than this node's admission rejects it too.
func (f *Fence) ConfirmRemoval(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, removalWait)
	defer cancel()
	for !f.rejectedByMajority(ctx) {
		if fs.Sleep(ctx, removalPoll) != nil {
			return conflictError{errors.New("a node rejects this one, but a majority of the other nodes does not " +
				"confirm that\n" +
				"  if this node was removed from the cluster (wakefs node remove), delete " + f.data +
				": it still holds the keys\n" +
				"  if another machine was restored from an older image, stop that one and start this one again")}
		}
	}
	return f.wipeKeys()
}

func (f *Fence) rejectedByMajority(ctx context.Context) bool {
	var calls sync.WaitGroup
	var others int
	var refusals atomic.Int32
	for _, o := range f.trust.Nodes() {
		if o.ID == f.peers.Self() || o.Addr == "" {
			continue
		}
		others++
		calls.Go(func() {
			if _, err := f.peers.PositionAt(ctx, o.Addr); fs.KindOf(err) == fs.KindPermission {
				refusals.Add(1)
			}
		})
	}
	calls.Wait()
	return 2*int(refusals.Load()) > others
}

// wipeKeys deletes the keys of a removed node, including those that SetAside kept. It returns
// ErrRemoved, joined with any error of the deletion.
func (f *Fence) wipeKeys() error {
	err := f.trust.Wipe()
	names := []string{"session.key"}
	list, lerr := f.dir.ReadDir(".")
	for _, e := range list {
		if strings.HasPrefix(e.Name, givenUpPrefix) {
			names = append(names, e.Name+"/trust.json")
		}
	}
	for _, name := range names {
		rerr := f.dir.Remove(name)
		if rerr == nil {
			rerr = f.dir.SyncDir(path.Dir(name))
		}
		if fs.KindOf(rerr) != fs.KindNotFound && !errors.Is(rerr, iofs.ErrNotExist) {
			err = errors.Join(err, rerr)
		}
	}
	if err = errors.Join(err, lerr); err != nil {
		return fmt.Errorf("%w\n  the keys of the file system could not be deleted, so delete %s now: %w",
			ErrRemoved, f.data, err)
	}
	return ErrRemoved
}
