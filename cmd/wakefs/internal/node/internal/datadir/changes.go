package datadir

import (
	"path/filepath"
	"slices"
)

// A node is often started again with the flags that it had before `wakefs disk` changed its disks,
// for example by systemd. Following those flags would leave out a disk that has data, or format the
// empty mount point of one that was removed. So the layout records the changes, and they win.

// WithAdded returns the folders that --disk names, followed by the added ones that it does not.
func (l *Layout) WithAdded(given []string) []string {
	all := slices.Clone(given)
	for _, folder := range l.Added {
		if !slices.ContainsFunc(given, func(g string) bool { return Abs(g) == folder }) {
			all = append(all, folder)
		}
	}
	return all
}

// Select separates the slots to use from those of removed disks. A disk of this node is used
// wherever it is found, and an added one that has moved leaves no slot behind.
func (l *Layout) Select(slots []Slot) (use, removed []Slot) {
	for _, s := range slots {
		own := s.ID.UUID != "" && slices.Contains(l.UUIDs, s.ID.UUID)
		uuid := l.uuidOf(s.Folder)
		elsewhere := uuid != "" && slices.ContainsFunc(slots, func(o Slot) bool { return o.ID.UUID == uuid })
		switch {
		case !own && slices.Contains(l.Removed, s.Folder):
			removed = append(removed, s)
		case s.ID.Blank() && elsewhere && slices.Contains(l.Added, s.Folder):
		default:
			use = append(use, s)
		}
	}
	return use, removed
}

// PruneChanges drops the changes that no longer apply to Disks and UUIDs.
func (l *Layout) PruneChanges() {
	inUse := func(folder string) bool { return slices.Contains(l.Disks, folder) }
	l.Added = slices.DeleteFunc(slices.Clone(l.Added), func(folder string) bool { return !inUse(folder) })
	l.Removed = slices.DeleteFunc(slices.Clone(l.Removed), inUse)
	l.Leaving = slices.DeleteFunc(slices.Clone(l.Leaving), func(uuid string) bool { return !slices.Contains(l.UUIDs, uuid) })
}

// FolderOf returns the layout's form of an absolute path.
func (l *Layout) FolderOf(data, path string) string {
	for _, folder := range slices.Concat(l.Disks, l.Removed) {
		if !filepath.IsAbs(folder) && Abs(filepath.Join(data, folder)) == path {
			return folder
		}
	}
	return path
}

// PutDisk records that a folder has the disk with the UUID, in place of any other.
func (l *Layout) PutDisk(folder, uuid string) {
	if i := slices.Index(l.Disks, folder); i >= 0 {
		l.UUIDs[i] = uuid
	} else {
		l.Disks, l.UUIDs = append(l.Disks, folder), append(l.UUIDs, uuid)
		if filepath.IsAbs(folder) {
			l.Added = append(l.Added, folder)
		}
	}
	l.PruneChanges()
}

// RemoveDisk records that the disk with the UUID and its folder are no longer used.
func (l *Layout) RemoveDisk(uuid string) {
	if i := slices.Index(l.UUIDs, uuid); i >= 0 {
		l.Removed = append(l.Removed, l.Disks[i])
		l.Disks, l.UUIDs = slices.Delete(l.Disks, i, i+1), slices.Delete(l.UUIDs, i, i+1)
	}
	l.PruneChanges()
}
