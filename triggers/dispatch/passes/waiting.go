package passes

import (
	"cmp"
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

// waitingFiles returns the files that have a waiting arrival which stands for the event of a pass.
func waitingFiles(ctx context.Context, m fs.Meta, trigger string) (map[file]bool, error) {
	files := make(map[file]bool)
	err := EachStandIn(ctx, m, trigger, func(e *fs.Event) {
		if e.Type == fs.EventArrive {
			files[fileOf(e)] = true
		}
	})
	return files, err
}

// EachStandIn visits the waiting events of a function, without the arrivals for which
// fs.StandsForPass is false.
func EachStandIn(ctx context.Context, m fs.Meta, trigger string, visit func(*fs.Event)) error {
	var failed error
	err := registry.EachWaiting(ctx, m, trigger, 0, func(inv *fs.Invocation) {
		stands := failed == nil
		if stands && inv.Event.Type == fs.EventArrive && inv.Event.Pass == 0 {
			stands, failed = fs.StandsForPass(ctx, m, trigger, inv.ID)
		}
		if stands {
			visit(&inv.Event)
		}
	})
	return cmp.Or(err, failed)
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

// of returns the arrival that waits or runs in place of the event of a pass, or 0.
func (x *arrivals) of(ctx context.Context, m fs.Meta, e *fs.Event) (fs.InvocationID, error) {
	id := x.newest[maphash.String(pathSeed, e.Path)]
	if id == 0 {
		return 0, nil
	}

	inv, err := m.Invocation(ctx, id)
	if err != nil || inv.Dead || inv.Event.Path != e.Path || fileOf(&inv.Event) != fileOf(e) {
		return 0, registry.IgnoreGone(err)
	}
	if stands, err := fs.StandsForPass(ctx, m, inv.Trigger, id); !stands {
		return 0, err
	}
	return id, nil
}
