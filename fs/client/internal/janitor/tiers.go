package janitor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// demoteEvery is the interval between the checks whether the fast disks are above their mark.
const demoteEvery = 5 * time.Second

func (j *Janitor) runDemotion(ctx context.Context, source fs.VictimSource) {
	for fs.Sleep(ctx, fs.UntilTick(demoteEvery)) == nil {
		if !j.stripes.HasTiers() {
			continue
		}
		if err := j.demote(ctx, source); fs.KindOf(err) != fs.KindNotLeader {
			j.warn("moving old data to the bulk disks", err)
		}
	}
}

// demote moves the oldest stripes to the bulk disks, for as long as the leader names some and any
// of them moves.
func (j *Janitor) demote(ctx context.Context, source fs.VictimSource) (failed error) {
	for {
		victims, err := source.Overflow(ctx)
		failed = cmp.Or(failed, err)
		if len(victims) == 0 {
			return failed
		}
		if err := j.stripes.Refresh(ctx); err != nil { // an older map may have other destinations
			return err
		}
		moved, err := j.moveToBulk(ctx, victims)
		failed = cmp.Or(failed, err)
		if !moved {
			return failed
		}
	}
}

// moveToBulk reports whether any of the victims has moved. An unreadable one stays.
func (j *Janitor) moveToBulk(ctx context.Context, victims []fs.Victim) (moved bool, failed error) {
	var mu sync.Mutex
	pool := newWorkers(ctx, j.busy)
	for _, batch := range batches(victims) {
		bytes := int64(0)
		for i := range batch {
			bytes += batch[i].UsedBytes()
		}
		err := pool.start(uint32(bytes), func() error {
			err := j.move(ctx, batch, j.stripes.TryWriteBulk)
			if err == nil {
				j.count(func(c *Counts) { c.Demoted += uint64(bytes) })
			}
			mu.Lock()
			defer mu.Unlock()
			moved, failed = moved || err == nil, cmp.Or(failed, err)
			return nil
		})
		if err != nil {
			break // ctx has ended
		}
	}
	_ = pool.wait() // no job returns an error
	return moved, failed
}

// writerAfter returns the writer for data that leaves some groups. It keeps old data off the fast
// disks, from where that would only have to move again.
func (j *Janitor) writerAfter(groups ...fs.PGID) writer {
	if !j.stripes.HasTiers() {
		return j.stripes.TryWrite
	}
	m := j.stripes.Map()
	layout := protection.NewLayout(&m)
	isOld := func(pg fs.PG) bool { return slices.Contains(groups, pg.ID) && layout.Class(&pg) == fs.BulkDisk }
	if slices.ContainsFunc(m.PGs, isOld) {
		return j.stripes.TryWriteOld
	}
	return j.stripes.TryWrite
}

// groupsOfVictims returns the groups that victims are in.
func groupsOfVictims(victims []fs.Victim) (groups []fs.PGID) {
	for i := range victims {
		groups = append(groups, victims[i].PG)
	}
	return groups
}

// groupsOfFiles returns the groups that parts of files are in.
func groupsOfFiles(files []*relocation) (groups []fs.PGID) {
	for _, r := range files {
		for i := range r.from {
			if e := &r.from[i]; e.Inline == nil && !slices.Contains(groups, e.PG) {
				groups = append(groups, e.PG)
			}
		}
	}
	return groups
}
