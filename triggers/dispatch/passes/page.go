package passes

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// maxSeen is how many names a pass looks at before it stores its position.
const maxSeen = 8192

// pageOf returns how many events of a function are queued at once.
func (f *Feeder) pageOf(t *fs.Trigger) int { return max(f.Page, 2*int(t.Batch)) }

// wantsMore reports whether a pass should queue further events. Where a declared order spans files,
// only the queue can keep a new file behind the whole pass, so all are queued without a pause.
func (fn *function) wantsMore(t *fs.Trigger, r *record) bool {
	return !r.Walked && (sched.OrdersFiles(t.Order) || len(fn.eventsOf(r.ID).active) <= fn.pageOf(t)/2)
}

// A page is the next events of a pass.
type page struct {
	ops  []fs.Op
	more []uint64 // for each, the further files of its quiet folder
	last string   // the path that arrives for the last
}

// feed queues the next page of a pass.
func (fn *function) feed(ctx context.Context, t *fs.Trigger, id uint64, wait fs.Wait) error {
	if err := fn.waiting.update(ctx, fn.Meta, fn.name); err != nil {
		return err
	}

	records := slices.Clone(fn.records)
	r := &records[fn.index(id)]
	walked := r.rest()
	p, err := fn.walkPage(ctx, t, r)
	if err != nil {
		return err
	}

	walked.To = r.At
	for i := range records {
		if other := &records[i]; other != r && !other.Walked && len(walked.To) > 0 {
			other.share(walked)
		}
	}

	res, err := fn.store(ctx, records, wait, p.ops...)
	if err != nil {
		return err
	}
	for i, op := range res.Ops[:len(p.ops)] {
		if queued := fs.InvocationID(op.ID); queued != 0 { // else it is handled, or hidden from the owner
			fn.eventsOf(id).add(queued, p.more[i])
			r.First = cmp.Or(r.First, queued) // it is stored with the next page
		}
	}
	return nil
}

// walkPage moves the position of a pass beyond its next page.
func (fn *function) walkPage(ctx context.Context, t *fs.Trigger, r *record) (p page, err error) {
	rest := r.Selection
	rest.After = string(r.rest().From)

	seen := 0
	r.Walked = true
	for e, err := range Walk(ctx, fn.Meta, fn.Clock, t, rest) {
		if err != nil {
			return p, err
		}
		isDue := r.isDue(&e)
		seen++
		if seen > maxSeen || (isDue && len(p.ops) == fn.pageOf(t)) {
			r.Walked = false
			break
		}

		r.At = []byte(e.Path)
		if !isDue {
			continue
		}
		r.Reached++
		if err := fn.addFile(ctx, t, r, &p, &e); err != nil {
			return p, err
		}
	}
	return p, nil
}

// weigh counts the files of the quiet folders that an earlier leader has queued.
func (fn *function) weigh(ctx context.Context, t *fs.Trigger, r *record) error {
	queued := fn.eventsOf(r.ID)
	for id, folder := range queued.unweighed {
		rest := r.Selection
		rest.After = folder

		files := uint64(0)
		for e, err := range Walk(ctx, fn.Meta, fn.Clock, t, rest) {
			if err != nil {
				return err
			}
			if !strings.HasPrefix(e.Path, folder+"/") || precedes(string(r.At), e.Path) {
				break
			}
			if r.isDue(&e) {
				files++
			}
		}

		queued.more[id] = max(files, 1) - 1
		delete(queued.unweighed, id)
	}
	return nil
}

// isDue reports whether the pass is for an entry.
func (r *record) isDue(e *Entry) bool { return e.Selected && !e.Hidden && e.Attr.Btime <= r.Newest }

// addFile adds the event of a file to a page, unless it has one, or its quiet folder has.
func (fn *function) addFile(ctx context.Context, t *fs.Trigger, r *record, p *page, e *Entry) error {
	event := e.Arrival(fn.Clock())
	event.Pass, event.Selector = r.ID, fs.ByRule
	if !r.Scheduled {
		event.Selector = registry.SelectorOfNamed(t, event)
	}
	unit := registry.UnitOf(t, event)
	if unit.Path == p.last {
		p.more[len(p.more)-1]++
		return nil
	}

	queued := fn.eventsOf(r.ID)
	waiting, err := fn.waiting.of(ctx, fn.Meta, &unit)
	if waiting != 0 && waiting == queued.newest {
		queued.more[waiting]++
	}
	if err != nil || waiting != 0 || queued.earlier[fileOf(&unit)] || anyHas(r.Shared, t, e) {
		return err
	}

	p.ops = append(p.ops, &fs.Enqueue{Trigger: t.Name, Event: event, UnlessFrom: r.First})
	p.more = append(p.more, 0)
	p.last = unit.Path
	return nil
}
