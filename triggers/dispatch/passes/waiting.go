package passes

import (
	"context"
	"hash/maphash"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// arrivals knows which files have a waiting arrival, however long a function's backlog. It reads
// each invocation once, and checks each hit against the queue.
type arrivals struct {
	through fs.InvocationID
	newest  map[uint64]fs.InvocationID // by the hash of the path
	kept    int                        // the size of newest when it was last rebuilt
}

var pathSeed = maphash.MakeSeed()

// A file is an inode at a path, or any folder there.
type file struct {
	ino  fs.Ino
	path uint64 // its hash
}

func fileOf(e *fs.Event) file {
	f := file{path: maphash.String(pathSeed, e.Path)}
	if !e.IsFolderArrival() {
		f.ino = e.Ino
	}
	return f
}

// waitingFiles returns the files that have a waiting arrival.
func waitingFiles(ctx context.Context, m fs.Meta, trigger string) (map[file]bool, error) {
	files := make(map[file]bool)
	err := registry.EachWaiting(ctx, m, trigger, 0, func(inv *fs.Invocation) {
		if inv.Event.Type == fs.EventArrive {
			files[fileOf(&inv.Event)] = true
		}
	})
	return files, err
}

// update reads what has been queued since its last call.
func (x *arrivals) update(ctx context.Context, m fs.Meta, trigger string) error {
	rebuild := x.newest == nil || len(x.newest) > 2*x.kept+maxSeen // most of them have ended
	if rebuild {
		*x = arrivals{newest: make(map[uint64]fs.InvocationID)}
	}

	err := registry.EachWaiting(ctx, m, trigger, x.through, func(inv *fs.Invocation) {
		x.through = inv.ID
		if inv.Event.Type == fs.EventArrive {
			x.newest[maphash.String(pathSeed, inv.Event.Path)] = inv.ID
		}
	})
	if rebuild {
		x.kept = len(x.newest)
	}
	return err
}

// of returns the arrival that waits or runs for the file of an event, or 0.
func (x *arrivals) of(ctx context.Context, m fs.Meta, e *fs.Event) (fs.InvocationID, error) {
	id := x.newest[maphash.String(pathSeed, e.Path)]
	if id == 0 {
		return 0, nil
	}

	inv, err := m.Invocation(ctx, id)
	if err != nil || inv.Dead || inv.Event.Path != e.Path || fileOf(&inv.Event) != fileOf(e) {
		return 0, registry.IgnoreGone(err)
	}
	return id, nil
}
