package state

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The trash is an index by paths, so the newest deletions below a folder can only be searched for.
// The search reads little more than keys, and has the limits of past_trashmoves.go.

// maxNewest is how many paths fs.NewestXattr has at most.
const maxNewest = 100

// A loss is a name that a directory may lack now.
type loss struct {
	trashEntry        // for a removed directory, record is the last change of its folder
	folder     fs.Ino // of the trash, which has the entry
	dir        fs.Ino // for which that folder stands
}

type newestSearch struct {
	r       kv.Reader
	queue   []loss // the folders of directories that still exist; dir is their own
	losses  []loss
	entries int
}

// newestXattr returns the value of fs.NewestXattr.
func newestXattr(r kv.Reader, top fs.Ino) (value []byte, err error) {
	p, err := findPastDir(r, top)
	if err != nil {
		return nil, err
	}
	s := newestSearch{r: r, queue: []loss{{folder: top, dir: p.n.Ino}}}
	for i := 0; i < min(len(s.queue), maxMoveSearchFolders); i++ {
		if err := s.read(s.queue[i].folder, s.queue[i].dir); err != nil {
			return nil, err
		}
		if len(s.losses) > 4*maxNewest {
			if err := s.keepNewest(); err != nil {
				return nil, err
			}
		}
	}
	if err := s.keepNewest(); err != nil {
		return nil, err
	}

	value = []byte{}
	for i := 0; i < len(s.losses) && len(value) < maxMoveSearchBytes; i++ {
		folder, err := pathInTrash(r, s.losses[i].folder)
		if err != nil {
			return nil, err
		}
		value = fs.AppendBytes(value, folder+"/"+s.losses[i].name)
	}
	return value, nil
}

// read adds the newest entry of each name in a folder.
func (s *newestSearch) read(folder, dir fs.Ino) error {
	last := ""
	lo := keyTrashList(folder, listed, "")
	return eachTrashEntry(s.r, lo, kv.PrefixEnd(lo), func(e trashEntry) (bool, error) {
		s.entries++
		isOlder := e.name == last
		last = e.name
		if e.record != folderRecord {
			if !isOlder {
				s.losses = append(s.losses, loss{e, folder, dir})
			}
			return s.entries < maxMoveSearchEntries, nil
		}

		it, err := getItem(s.r, e.id)
		if err != nil {
			return false, dangling(err, e.id)
		}
		takenOut, err := isOutside(s.r, it.ino, it.takenFrom)
		if err != nil {
			return false, err
		}
		n, err := getInode(s.r, it.ino)
		if err == nil && n.Nlink > 0 && !takenOut {
			s.queue = append(s.queue, loss{folder: e.id, dir: it.ino})
		} else {
			e.record = it.changed
			s.losses = append(s.losses, loss{e, folder, dir})
		}
		return s.entries < maxMoveSearchEntries, unlessNotFound(err)
	})
}

// keepNewest sorts the losses, and keeps the first maxNewest whose names are free.
func (s *newestSearch) keepNewest() error {
	slices.SortFunc(s.losses, func(a, b loss) int { return cmp.Compare(b.record, a.record) })
	var kept []loss
	for i := 0; i < len(s.losses) && len(kept) < maxNewest; i++ {
		taken, err := exists(s.r, keyName(nil, tagEntry, s.losses[i].dir, s.losses[i].name))
		if err != nil {
			return err
		}
		if !taken {
			kept = append(kept, s.losses[i])
		}
	}
	s.losses = kept
	return nil
}
