package janitor

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A move leaves useless shards on its destination: all that it has copied if it is canceled, and
// otherwise those of the stripes that have died meanwhile. One reason to cancel it is that they
// have filled the disk, so they are deleted at once. Sweep finds what a restart or an error leaves.

// destination is a slot on the server that it moves to.
type destination struct {
	slot
	server fs.ServerID
}

// noteCopies remembers what a pass has copied.
func (j *Janitor) noteCopies(list map[fs.PGID][]*migration) {
	for _, migrations := range list {
		for _, m := range migrations {
			to := destination{m.slot, m.pg.Next[m.index]}
			j.copies[to] = append(j.copies[to], m.copied...)
		}
	}
}

// sweepCopies deletes the useless shards of the moves that have ended. Their age does not matter,
// because only committed stripes are copied.
func (j *Janitor) sweepCopies(ctx context.Context) error {
	if len(j.copies) == 0 || !j.maySweep() {
		return nil
	}
	for to, stripes := range j.copies {
		pg, err := j.stripes.Group(ctx, to.pg)
		if err != nil {
			return err
		}
		if slices.Contains(pg.Next, to.server) {
			continue
		}
		delete(j.copies, to)
		store := j.servers()[to.server]
		if store == nil {
			continue
		}
		for part := range slices.Chunk(stripes, stripeBatch) {
			if err := j.deleteStrays(ctx, to.server, store, to.shards(part)); err != nil {
				return err
			}
		}
	}
	return nil
}
