package archive

import (
	"encoding/json"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Copies are ordered by their place in the log, because a clock may be wrong by any amount.
//
// A place is a list of indexes, and places are compared element by element. That of a new copy is
// its applied index. When older metadata takes over, the log goes on from an earlier index, and the
// copies beyond that are set aside: the index is put before their places. They are then newer than
// the metadata that took over, and older than every copy that is made of it.

// placeFile holds the place of a copy that was set aside.
const placeFile = "place.json"

func (r *copyRecord) isAside() bool { return strings.HasSuffix(r.dir, aheadSuffix) }

func newestFirst(a, b copyRecord) int { return slices.Compare(b.place, a.place) }

// readPlaces sets the places of the copies on one disk.
func readPlaces(d disk.FS, records []copyRecord) {
	for i := range records {
		r := &records[i]
		if !r.isAside() {
			r.place = []uint64{r.Applied}
			continue
		}
		b, err := disk.ReadFile(d, path.Join(r.dir, placeFile), 1<<20)
		if err != nil || json.Unmarshal(b, &r.place) != nil || len(r.place) == 0 {
			r.place = unrecordedPlace(r, records)
		}
	}
}

// unrecordedPlace returns the place of a copy that an earlier release has set aside. Only the dates
// tell which copies were made afterwards.
func unrecordedPlace(aside *copyRecord, all []copyRecord) []uint64 {
	first := aside.Applied + 1
	for i := range all {
		if !all[i].isAside() && all[i].Taken.After(aside.Taken) {
			first = min(first, max(all[i].Applied, 1))
		}
	}
	return []uint64{first - 1, aside.Applied}
}

// setAside sets aside the copies that lie beyond an applied index, and places them just after the
// index after. It returns those that were not aside before.
func setAside(d disk.FS, applied, after uint64) (fresh []copyRecord, err error) {
	records, err := copyRecords(d, true)
	if err != nil {
		return nil, err
	}

	for _, r := range records {
		if r.place[0] <= applied {
			break
		}
		b, err := json.Marshal(append([]uint64{after}, r.place...))
		if err != nil {
			return fresh, err
		}
		// A full disk may refuse the place. The copy must still be kept from being pruned.
		failed := disk.WriteFile(d, path.Join(r.dir, placeFile), b)
		if !r.isAside() {
			fresh = append(fresh, r)
			failed = errors.Join(failed, renameAside(d, r.dir))
		}
		if failed != nil && fs.KindOf(failed) != fs.KindNoSpace {
			return fresh, failed
		}
	}
	return fresh, nil
}

func renameAside(d disk.FS, dir string) error {
	if err := disk.RemoveAll(d, dir+aheadSuffix); err != nil {
		return err
	}
	return d.Rename(dir, dir+aheadSuffix)
}
