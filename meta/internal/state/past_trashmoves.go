package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// The trash is an index by former paths, so the folders of a directory that has moved can only be
// searched for. These limits bound a search: the entries in one folder, the folders, all entries,
// and the bytes of the paths that are found.
const (
	maxMoveSearchInFolder = 20_000
	maxMoveSearchFolders  = 20_000
	maxMoveSearchEntries  = 500_000
	maxMoveSearchBytes    = 1 << 20
)

// movedXattr returns the value of fs.MovedXattr.
func movedXattr(r kv.Reader, id fs.Ino) (_ []byte, err error) {
	s := moveSearch{r: r, found: fs.MovedFolders{Now: map[string]string{}}}
	if id == fs.TrashIno {
		err = s.searchAll()
	} else {
		err = s.check(id)
	}
	return s.found.Append(nil), err
}

type moveSearch struct {
	r                       kv.Reader
	found                   fs.MovedFolders
	entries, folders, bytes int
}

// searchAll checks the folders of the trash, breadth first.
func (s *moveSearch) searchAll() error {
	for queue := []fs.Ino{fs.TrashIno}; len(queue) > 0; queue = queue[1:] {
		left := maxMoveSearchInFolder
		lo := keyTrashList(queue[0], listed, "")
		err := eachTrashEntry(s.r, lo, kv.PrefixEnd(lo), func(e trashEntry) (bool, error) {
			if left == 0 || s.isSpent() {
				s.found.Incomplete = true
				return false, nil
			}

			left--
			s.entries++
			if e.record != folderRecord {
				return true, nil
			}
			s.folders++
			queue = append(queue, e.id)
			return true, s.check(e.id)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *moveSearch) isSpent() bool {
	return s.entries >= maxMoveSearchEntries || s.folders >= maxMoveSearchFolders || s.bytes >= maxMoveSearchBytes
}

// check adds a folder if its directory has another name or parent now.
func (s *moveSearch) check(id fs.Ino) error {
	it, err := getItem(s.r, id)
	if err != nil || it.record != folderRecord {
		return err
	}
	if takenOut, err := isOutside(s.r, it.ino, it.takenFrom); takenOut || err != nil {
		return err
	}
	n, err := getInode(s.r, it.ino)
	if err == fs.KindNotFound {
		return nil
	}
	if err != nil || n.Nlink == 0 {
		return err
	}

	above := item{ino: fs.RootIno}
	if it.parent != fs.TrashIno {
		if above, err = getItem(s.r, it.parent); err != nil {
			return dangling(err, it.parent)
		}
	}
	if n.Name == it.name && n.Parent == above.ino {
		return nil
	}

	kept, err := pathInTrash(s.r, id)
	if err != nil {
		return err
	}
	now, err := Path(s.r, n.Ino)
	s.found.Now[kept] = now
	s.bytes += len(kept) + len(now)
	return err
}
