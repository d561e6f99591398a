package watch

import (
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// This file has the dead letters of durable watches.

// Requeue retries or drops dead letters, and returns their number.
func (w *Watches) Requeue(ctx context.Context, q funcapi.WatchRequeueRequest) (uint64, error) {
	name, err := w.Find(ctx, q.Name)
	if err != nil {
		return 0, err
	}
	if len(q.IDs) == 0 {
		return w.requeueAll(ctx, name, q.Drop)
	}

	for _, id := range q.IDs {
		inv, err := w.meta.Invocation(ctx, id)
		if err = registry.IgnoreGone(err); err != nil {
			return 0, err
		}
		if inv.Trigger != name || !inv.Dead {
			return 0, fs.Errorf("watch", fs.KindNotFound, q.Name,
				"the watch has no dead letter %d; see `wakefs watch dead`", id)
		}
	}
	return w.requeue(ctx, q.IDs, q.Drop)
}

// Find returns the trigger name of a durable watch, or KindNotFound.
func (w *Watches) Find(ctx context.Context, watch string) (trigger string, err error) {
	list, err := w.meta.Triggers(ctx)
	if err != nil {
		return "", err
	}
	for i := range list {
		if name, ok := registry.NamedWatch(&list[i]); ok && name == watch {
			return list[i].Name, nil
		}
	}
	return "", fs.Errorf("watch", fs.KindNotFound, watch, "there is no such watch; see `wakefs watch list`")
}

func (w *Watches) requeueAll(ctx context.Context, name string, drop bool) (total uint64, err error) {
	defer w.letters.forget(name)
	err = w.eachLetters(ctx, name, func(page []fs.Invocation) error {
		n, err := w.requeue(ctx, idsOf(page), drop)
		total += n
		return err
	})
	return total, err
}

func (w *Watches) requeue(ctx context.Context, ids []fs.InvocationID, drop bool) (uint64, error) {
	tx := &fs.Tx{Time: w.clock(), Ops: []fs.Op{&fs.Requeue{IDs: ids, Drop: drop, Skip: fs.SkipByPerson}}}
	res, err := w.meta.Propose(ctx, tx, fs.Committed)
	if err != nil {
		return 0, err
	}
	return res.Ops[0].ID, nil
}

// eachLetters calls do for each page of a watch's dead letters.
func (w *Watches) eachLetters(ctx context.Context, name string, do func([]fs.Invocation) error) error {
	for after := fs.InvocationID(0); ; {
		page, err := w.meta.DeadLetters(ctx, name, after, registry.DropAtOnce)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := do(page); err != nil {
			return err
		}
		after = page[len(page)-1].ID
	}
}

// dropSuperseded returns the operations that drop the dead letters for earlier contents of the
// paths that have just been handled. A retry would only handle the new content again.
func (w *Watches) dropSuperseded(ctx context.Context, name string, handled []fs.Invocation) ([]fs.Op, error) {
	if w.letters.open(name) {
		err := w.eachLetters(ctx, name, func(page []fs.Invocation) error {
			for i := range page {
				w.letters.add(&page[i])
			}
			return nil
		})
		if err != nil {
			w.letters.forget(name)
			return nil, err
		}
	}

	var ids []fs.InvocationID
	for i := range handled {
		for _, id := range w.letters.before(&handled[i]) {
			letter, err := w.meta.Invocation(ctx, id)
			if err = registry.IgnoreGone(err); err != nil {
				return nil, err
			}
			if letter.Dead {
				ids = append(ids, id)
			}
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	return []fs.Op{&fs.Requeue{IDs: ids, Drop: true}}, nil
}

// A letterIndex finds the dead letters about a path's content. It may list some that have ended.
type letterIndex struct {
	mu        sync.Mutex // leaf
	byTrigger map[string]map[string][]fs.InvocationID
}

func isAboutContent(inv *fs.Invocation) bool {
	return inv.Event.Type&(fs.EventArrive|fs.EventClose) != 0
}

// open reports whether the trigger is new to the index. The caller then adds its letters.
func (x *letterIndex) open(trigger string) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byTrigger[trigger] != nil {
		return false
	}
	x.byTrigger[trigger] = make(map[string][]fs.InvocationID)
	return true
}

func (x *letterIndex) forget(trigger string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.byTrigger, trigger)
}

func (x *letterIndex) add(letter *fs.Invocation) {
	x.mu.Lock()
	defer x.mu.Unlock()
	byPath, path := x.byTrigger[letter.Trigger], letter.Event.Path
	if byPath != nil && isAboutContent(letter) && !slices.Contains(byPath[path], letter.ID) {
		byPath[path] = append(byPath[path], letter.ID)
	}
}

// before returns the letters about earlier contents of an event's path.
func (x *letterIndex) before(inv *fs.Invocation) []fs.InvocationID {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !isAboutContent(inv) {
		return nil
	}
	ids := slices.Clone(x.byTrigger[inv.Trigger][inv.Event.Path])
	return slices.DeleteFunc(ids, func(id fs.InvocationID) bool { return id >= inv.ID })
}
