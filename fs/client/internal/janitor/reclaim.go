package janitor

import (
	"cmp"
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Reclaim packs small files whose data is still inline, and rewrites the live data of mostly dead
// stripes. It scans all metadata, so it is meant to run rarely.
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
			small = append(small, ino)
			if len(small) >= 4*packFiles {
				small, err = j.Pack(ctx, small, minPack)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = j.Pack(ctx, small, minPack)
	return err
}

// eachMisplaced calls f for each file that fs.Maintenance.Misplaced returns. It ignores
// KindNotFound, and returns the first other error of f after visiting all files.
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
				continue // its extents span two pages
			}
			last = ino
			if err := f(ino); err != nil && fs.KindOf(err) != fs.KindNotFound {
				if ctx.Err() != nil {
					return err
				}
				failed = cmp.Or(failed, err) // one unreadable file does not stop the scan
			}
		}
		if found.Next == (fs.Spot{}) {
			return failed
		}
		if err := fs.Sleep(ctx, took); err != nil { // leave half of the CPU time to others
			return err
		}
		from = found.Next
	}
}

// isCoordinator reports whether this node runs the cluster-wide tasks. The node with the first
// healthy server does.
func (j *Janitor) isCoordinator() bool {
	for _, s := range j.stripes.Map().Servers {
		if j.stripes.Healthy(s.ID) {
			return j.servers()[s.ID] != nil
		}
	}
	return false
}
