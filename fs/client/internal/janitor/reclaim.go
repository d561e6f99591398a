package janitor

import (
	"cmp"
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Reclaim packs small files whose data is still inline, and rewrites what is in mostly dead stripes. It is for the quiet hours.
func (j *Janitor) Reclaim(ctx context.Context) error {
	if !j.isCoordinator() {
		return nil
	}
	old := j.clock() - int64(packAfter)
	var small []fs.Ino
	err := j.eachMisplaced(ctx, fs.Misplacement{}, func(ino fs.Ino) error {
		a, err := j.meta.GetAttr(ctx, ino)
		switch {
		case err != nil || a.Nlink == 0 || a.Ctime > old:
		case a.Size > smallFile:
			err = j.Compact(ctx, ino)
		default:
			if small = append(small, ino); len(small) >= 4*packFiles {
				small, err = j.Destage(ctx, small, minPack)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = j.Destage(ctx, small, minPack)
	return err
}

// eachMisplaced calls f for the files of which something should be elsewhere, see fs.Maintenance.Misplaced. It goes on after KindNotFound.
func (j *Janitor) eachMisplaced(ctx context.Context, what fs.Misplacement, f func(fs.Ino) error) error {
	last, failed := fs.Ino(0), error(nil)
	for from := (fs.Spot{}); ; {
		began := time.Now()
		found, err := j.meta.Misplaced(ctx, what, from)
		if err != nil {
			return err
		}
		took := time.Since(began)
		for _, ino := range found.Files {
			if ino == last {
				continue // its extents are of two answers
			}
			last = ino
			if err := f(ino); err != nil && fs.KindOf(err) != fs.KindNotFound {
				if ctx.Err() != nil {
					return err
				}
				failed = cmp.Or(failed, err) // one that cannot be read is no reason to leave the others
			}
		}
		if found.Next == (fs.Spot{}) {
			return failed
		}
		if err := fs.Sleep(ctx, took); err != nil { // others want the processor too
			return err
		}
		from = found.Next
	}
}

// isCoordinator tells whether this node does what one of them should: that with the first healthy server.
func (j *Janitor) isCoordinator() bool {
	for _, s := range j.stripes.Map().Servers {
		if j.stripes.Healthy(s.ID) {
			return j.servers()[s.ID] != nil
		}
	}
	return false
}
