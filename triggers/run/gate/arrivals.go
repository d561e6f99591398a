package gate

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/chain"
)

// Supersedes reports whether an invocation can stand for an earlier arrival of its path. One that
// the function has caused itself cannot, since the function may ignore it. Nor can that of a pass
// stand for a change, since the pass may be canceled.
func Supersedes(later, earlier *fs.Invocation) bool {
	if later.Event.Pass != 0 && earlier.Event.Pass == 0 {
		return false
	}

	sameFile := later.Trigger == earlier.Trigger && later.Event.Path == earlier.Event.Path
	return sameFile && later.ID > earlier.ID && earlier.Event.Type == fs.EventArrive && isForeignArrival(later)
}

// Replaces reports whether a later invocation, which Supersedes an arrival, can take its place now.
func Replaces(ctx context.Context, queue fs.Invocations, later fs.InvocationID, earlier *fs.Invocation) (bool, error) {
	if earlier.Event.Pass == 0 {
		return true, nil
	}
	return fs.StandsForPass(ctx, queue, earlier.Trigger, later)
}

func isForeignArrival(inv *fs.Invocation) bool {
	return inv.Event.Type == fs.EventArrive && !SelfCaused(inv)
}

// SelfCaused reports whether an invocation comes from a change that its own function has made.
func SelfCaused(inv *fs.Invocation) bool {
	causes := chain.Names(inv.Event.Chain)
	return len(causes) > 0 && causes[len(causes)-1] == inv.Trigger
}

// Arrivals finds the newest waiting arrival of a path, however long the backlog. It reads a
// trigger's queue only when asked, and each invocation once. It is a cache: every result is checked
// against the queue. The zero value is empty. It is safe for concurrent use.
type Arrivals struct {
	mu        sync.Mutex // leaf; also guards the indexes
	byTrigger map[string]*arrivalIndex
}

type arrivalIndex struct {
	through fs.InvocationID            // the queue has been read up to here
	newest  map[uint64]fs.InvocationID // by the hash of the path
}

var pathSeed = maphash.MakeSeed()

// page is how many invocations are read at once.
const page = 512

// Later returns the waiting invocation that supersedes an arrival, or 0 if there is none.
func (x *Arrivals) Later(ctx context.Context, queue fs.Invocations, inv *fs.Invocation) (fs.InvocationID, error) {
	id, err := x.newest(ctx, queue, inv.Trigger, inv.Event.Path)
	if err != nil || id <= inv.ID {
		return 0, err
	}

	later, err := queue.Invocation(ctx, id)
	if isGone(err) {
		return 0, nil
	}
	if err != nil || !Supersedes(&later, inv) {
		return 0, err
	}
	if replaces, err := Replaces(ctx, queue, id, inv); !replaces {
		return 0, err
	}
	return id, nil
}

func (x *Arrivals) newest(ctx context.Context, queue fs.Invocations, trigger, path string) (fs.InvocationID, error) {
	x.mu.Lock()
	defer x.mu.Unlock()

	index := x.indexLocked(trigger)
	for {
		after := index.through
		x.mu.Unlock()
		list, err := queue.Waiting(ctx, trigger, after, page, false)
		x.mu.Lock()
		if err != nil {
			return 0, err
		}

		index.add(list)
		if len(list) < page {
			return index.newest[maphash.String(pathSeed, path)], nil
		}
	}
}

func (x *Arrivals) indexLocked(trigger string) *arrivalIndex {
	if x.byTrigger == nil {
		x.byTrigger = make(map[string]*arrivalIndex)
	}
	if x.byTrigger[trigger] == nil {
		x.byTrigger[trigger] = &arrivalIndex{newest: make(map[uint64]fs.InvocationID)}
	}
	return x.byTrigger[trigger]
}

func (index *arrivalIndex) add(list []fs.Invocation) {
	for i := range list {
		inv := &list[i]
		if inv.ID > index.through && isForeignArrival(inv) {
			index.newest[maphash.String(pathSeed, inv.Event.Path)] = inv.ID
		}
		index.through = max(index.through, inv.ID)
	}
}

// Trim evicts the indexes that consist mostly of finished invocations. triggers lists all that
// exist.
func (x *Arrivals) Trim(triggers []fs.Trigger) {
	x.mu.Lock()
	defer x.mu.Unlock()

	kept := make(map[string]*arrivalIndex)
	for i := range triggers {
		t := &triggers[i]
		if index := x.byTrigger[t.Name]; index != nil && uint64(len(index.newest)) <= 2*t.Stats.Backlog {
			kept[t.Name] = index
		}
	}
	x.byTrigger = kept
}
