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

// removalWait is how long the other nodes may take to confirm a removal. They need a leader.
const removalWait = 10 * time.Second

// removalPoll is how often they are asked during that time.
const removalPoll = 250 * time.Millisecond

// ConfirmRemoval is called when a peer rejects this node, and returns the error to exit with. A
// rejection proves nothing, because a machine that was restored from an image older than this
// node's admission rejects it too, and this node may then have the only copy of the newer files. So
// the keys are deleted only if a peer has a record of the removal.
func (f *Fence) ConfirmRemoval(ctx context.Context) error {
	if f.removalOnRecord(ctx) {
		return f.wipeKeys()
	}
	return conflictError{fmt.Errorf("a node rejects this one, but none confirms that it was removed; nothing was changed\n"+
		"  keep %s and the disks: they may have the only copy of some files\n"+
		"  if another machine was restored from an older image, stop that one and start this one again;\n"+
		"  if it then waits for a quorum, run `wakefs recover` here\n"+
		"  if this node was removed (wakefs node remove), delete trust.json there, which still holds the keys",
		f.data)}
}

// removalOnRecord asks all other nodes, until one confirms the removal or removalWait is over.
func (f *Fence) removalOnRecord(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, removalWait)
	defer cancel()
	var calls sync.WaitGroup
	var confirmed atomic.Bool
	for _, o := range f.trust.Nodes() {
		if o.ID == f.peers.Self() || o.Addr == "" {
			continue
		}
		calls.Go(func() {
			for {
				removed, err := f.trust.RemovedAt(ctx, o.Addr)
				if removed {
					confirmed.Store(true)
					cancel()
				}
				answered := err == nil || fs.KindOf(err) == fs.KindPermission
				if answered || fs.Sleep(ctx, removalPoll) != nil {
					return
				}
			}
		})
	}
	calls.Wait()
	return confirmed.Load()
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
		return fmt.Errorf("%w\n  the keys of the file system could not be deleted, so delete trust.json in %s now: %w",
			ErrRemoved, f.data, err)
	}
	return ErrRemoved
}
