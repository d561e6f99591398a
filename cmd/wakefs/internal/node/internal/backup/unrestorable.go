package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// maxListed is how many unrestorable files are listed by name.
const maxListed = 100

// listUnrestorable lists the files in restored metadata whose data is no longer on the disks.
// givenUp holds the UUIDs of lost disks. The disks of other nodes cannot be checked.
func listUnrestorable(dir string, servers []fs.ServerInfo, givenUp []string, slots []datadir.Slot,
	out io.Writer,
) (err error) {
	here, lost := map[fs.ServerID]*segment.Store{}, map[fs.ServerID]bool{}
	for _, s := range servers {
		lost[s.ID] = s.Lost || slices.Contains(givenUp, s.UUID)
		i := slices.IndexFunc(slots, func(o datadir.Slot) bool { return o.Err == nil && o.ID.UUID == s.UUID })
		if i < 0 {
			continue
		}
		store, closeStore, failed := openLocked(slots[i].Path)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, closeStore()) }()
		here[s.ID] = store
	}
	gone := func(s fs.Stripe, pg fs.PG) bool {
		var present, absent, unknown int
		for i, id := range pg.Members {
			addr := fs.ShardAddr{PG: pg.ID, Stripe: s.ID, Index: uint8(i)}
			switch store := here[id]; {
			case store == nil && !lost[id]:
				unknown++
			case store != nil && store.Get(context.Background(), addr, 0, nil) == nil:
				present++
			case store != nil && s.Missing&(1<<i) == 0:
				absent++
			}
		}
		// Stripes are deleted from all disks together, so one that is gone here is gone everywhere.
		return present+unknown < int(pg.Scheme.K) || present == 0 && absent > 0
	}
	files := 0
	err = meta.RestoredFilesOn(dir, gone, func(path string) {
		files++
		if files == 1 {
			fmt.Fprintln(out, "these files cannot be fully restored, because some of their data is no longer on the disks:")
		}
		if files <= maxListed {
			fmt.Fprintf(out, "  %q\n", path)
		}
	})
	if files > maxListed {
		fmt.Fprintf(out, "  and %d more\n", files-maxListed)
	}
	if files == 0 && err == nil {
		fmt.Fprintln(out, "no file lacks data on these disks")
	}
	return err
}
