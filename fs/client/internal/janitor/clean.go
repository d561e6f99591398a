package janitor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// The cleaner frees the garbage in partly overwritten stripes. The leader chooses the victims, and
// its own janitor copies what is in use of them into new stripes, in the space that the disks
// reserve for that. Each copy is smaller than its victims, which then die and are deleted.

// cleanRetry is the pause after a round that failed, as it does while the reserve is taken by
// copies whose victims are not deleted yet.
const cleanRetry = 20 * time.Millisecond

func (j *Janitor) runCleaner(ctx context.Context, source fs.VictimSource) {
	for pause := cleanRetry; ctx.Err() == nil; {
		victims, err := source.Victims(ctx)
		failed := j.clean(fs.WithReserve(ctx), victims)
		err = cmp.Or(failed, err)
		if kind := fs.KindOf(err); kind != fs.KindNoSpace && kind != fs.KindNotLeader {
			j.warn("freeing the space of overwritten data", err)
		}
		if err == nil {
			pause = cleanRetry
		} else if fs.Sleep(ctx, pause) == nil {
			pause = min(2*pause, time.Second)
		}
	}
}

// clean empties stripes within their own groups, where that is possible. It frees space on exactly
// the disks that it writes to, and does not change what the data survives.
func (j *Janitor) clean(ctx context.Context, victims []fs.Victim) (failed error) {
	var groups []fs.PGID // the one with the emptiest victim first
	byGroup := map[fs.PGID][]fs.Victim{}
	for _, v := range victims {
		if byGroup[v.PG] == nil {
			groups = append(groups, v.PG)
		}
		byGroup[v.PG] = append(byGroup[v.PG], v)
	}
	for _, id := range groups {
		write := j.writerFor(id)
		for _, batch := range batches(byGroup[id]) {
			failed = cmp.Or(failed, j.move(ctx, batch, write))
		}
	}
	return failed
}

// writer stores data as a new stripe, like stripe.Store.TryWrite.
type writer func(ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte) (_ fs.Stripe, busy bool, _ error)

// writerFor returns a writer into a group or, while that is being moved or lacks a disk, into any
// writable one.
func (j *Janitor) writerFor(group fs.PGID) writer {
	return func(ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte) (fs.Stripe, bool, error) {
		pg, err := j.stripes.Group(ctx, group)
		if err != nil || !j.isSettled(&pg) {
			return j.writerAfter(group)(ctx, id, owner, data)
		}
		return j.stripes.TryWriteTo(ctx, pg, id, owner, data)
	}
}

// isSettled reports whether all of a group's members are healthy, and stay.
func (j *Janitor) isSettled(pg *fs.PG) bool {
	for _, s := range j.stripes.Map().Servers {
		unfit := s.Draining || !j.stripes.Healthy(s.ID)
		if unfit && slices.Contains(pg.Members, s.ID) {
			return false
		}
	}
	return len(pg.Next) == 0
}

// batches splits victims into runs whose data fits into one stripe.
func batches(victims []fs.Victim) (list [][]fs.Victim) {
	for len(victims) > 0 {
		n, size := 1, victims[0].UsedBytes()
		for n < len(victims) && size+victims[n].UsedBytes() <= fs.MaxStripe {
			size += victims[n].UsedBytes()
			n++
		}
		list, victims = append(list, slices.Clone(victims[:n])), victims[n:]
	}
	return list
}

// move copies what is in use of some stripes, at most fs.MaxStripe bytes, into a new one, and
// points all references to that. An unreadable victim stays, and its error is returned after the
// others have moved.
func (j *Janitor) move(ctx context.Context, victims []fs.Victim, write writer) error {
	slices.SortFunc(victims, func(a, b fs.Victim) int { return cmp.Compare(a.ID, b.ID) })
	data, busy := stripe.GetBuffer(fs.MaxStripe)[:0], false
	defer func() {
		if !busy {
			stripe.PutBuffer(data)
		}
	}()
	op := new(fs.Move)
	var unreadable error
	for i := range victims {
		var err error
		data, err = j.appendUsed(ctx, data, &victims[i], op)
		if fs.KindOf(err) != fs.KindNotFound { // otherwise it has died meanwhile
			unreadable = cmp.Or(unreadable, err)
		}
	}
	if len(data) == 0 {
		return unreadable
	}
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return err
	}
	var st fs.Stripe
	stored := j.clock()
	st, busy, err = write(ctx, id, fs.Owner{}, data)
	if err != nil {
		return err
	}
	return cmp.Or(j.repoint(ctx, op.Ranges, st, stored), unreadable)
}

// appendUsed appends what is in use of a victim to data, and its ranges to op. After an error it
// changes neither.
func (j *Janitor) appendUsed(ctx context.Context, data []byte, v *fs.Victim, op *fs.Move) ([]byte, error) {
	if len(v.Used) == 0 {
		return data, nil
	}
	// One read with the garbage in between is cheaper than a read for each of many small ranges.
	first, end := v.Used[0].Off, v.Used[len(v.Used)-1].End()
	span := fs.Extent{Len: end - int64(first), PG: v.PG, Stripe: v.ID, StripeLen: v.Len, StripeOff: first}
	buf := stripe.GetBuffer(int(span.Len))[:span.Len]
	defer stripe.PutBuffer(buf)
	if err := j.stripes.TryRead(ctx, &span, 0, buf); err != nil {
		return data, err
	}
	for _, r := range v.Used {
		op.Ranges = append(op.Ranges, fs.MovedRange{From: v.ID, StripeRange: r, ToOff: uint32(len(data))})
		data = append(data, buf[r.Off-first:][:r.Len]...)
	}
	return data, nil
}

// repoint commits the steps of a Move into the new stripe st, the first together with also. stored
// is as for beforeSweep.
func (j *Janitor) repoint(ctx context.Context, ranges []fs.MovedRange, st fs.Stripe, stored int64, also ...fs.Op) error {
	ctx, cancel := j.beforeSweep(ctx, stored)
	defer cancel()
	for stripes := []fs.Stripe{st}; ; stripes, also = nil, nil {
		ops := append([]fs.Op{&fs.Move{To: st.ID, Ranges: ranges, Stripes: stripes}}, also...)
		res, err := j.propose(ctx, ops)
		if err != nil && stripes != nil && !fs.Undecided(err) {
			_ = j.stripes.Delete(ctx, st) // Sweep removes any shards that remain
		}
		if fs.KindOf(err) == fs.KindConflict {
			return nil // all that had moved was overwritten; the rest is chosen again
		}
		if err != nil || res.Ops[0].ID == 0 {
			return err
		}
	}
}
