package state

import (
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Use is an extent of the present or the past, with what identifies its bytes wherever they are
// stored.
type Use struct {
	fs.Extent

	ino     fs.Ino
	version fs.Version // the file's DataVersion
	born    fs.TxNum
	at      fs.TxNum // a view that has it; see At
}

// UsesOf returns the extents that refer to a stripe, except for those that only wait to be deleted.
func UsesOf(r kv.Reader, id fs.StripeID) (uses []Use, err error) {
	var failed error
	err = eachUseOf(r, id, func(m *image, e *fs.Extent) bool {
		file, err := fileShowing(r, m)
		if err == nil {
			uses = append(uses, Use{Extent: *e, ino: file.n.Ino, version: file.n.DataVersion, born: m.born, at: file.at})
		} else if fs.KindOf(err) != fs.KindNotFound {
			failed = err
		}
		return failed == nil
	})
	return uses, wrapErr("uses of stripe", "", orElse(err, failed))
}

// fileShowing returns a version of a file that has the extent in m, or KindNotFound.
func fileShowing(r kv.Reader, m *image) (pastInode, error) {
	ino := fs.Ino(number(m.key))
	if m.died == 0 {
		return findAt(r, math.MaxUint64, ino)
	}
	shown, err := inodeShowing(r, ino, m.born, m.died)
	if err != nil || shown == 0 {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	return findPast(r, shown)
}

// FindEarlier returns the extents that had the bytes of a use in an earlier state, or nil if they
// may have been written since. The state of the use must descend from the earlier one.
//
// Moving data changes neither the DataVersion of a file nor the birth of an extent, so either is
// proof. Births also serve for a file of which other parts have changed, but they need history.
func FindEarlier(earlier kv.Reader, u *Use) ([]fs.Extent, error) {
	c, err := GetCounters(earlier)
	if err != nil {
		return nil, err
	}
	file, err := findAt(earlier, u.at, u.ino)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	bornBefore := c.History.Mode != fs.HistoryNever && u.born <= c.History.TxNum
	if !bornBefore && file.n.DataVersion != u.version {
		return nil, nil
	}
	list, err := clipped(file.view, u.ino, u.Off, u.End())
	covered := int64(0)
	for i := range list {
		covered += list[i].Len
	}
	if err != nil || covered != u.Len {
		return nil, err
	}
	return list, nil
}
