package datadir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// A Slot is a disk folder and what it held before the node changed anything. A disk is recognized
// by its identity, not its path: mount points get swapped, names mistyped and machines cloned.
type Slot struct {
	Folder string // as in Layout.Disks
	Path   string
	ID     segment.Identity
	Err    error // why the folder is unreadable, or nil

	Lost string // UUID of the missing disk that belongs here, or ""
	Wipe bool   // named by --wipe
	Gone bool   // named by --wipe and empty: its disk will not return
}

// Inspect reads the identity in each folder. A broken or missing disk is not an error: its slot has
// Err set. wipe holds the paths given to --wipe.
func Inspect(data string, folders, wipe []string) ([]Slot, error) {
	slots := make([]Slot, len(folders))
	for i, folder := range folders {
		s := &slots[i]
		*s = Slot{Folder: folder, Path: folder}
		if !filepath.IsAbs(folder) {
			s.Path = filepath.Join(data, folder)
		}
		for _, w := range wipe {
			s.Wipe = s.Wipe || Abs(w) == Abs(s.Path)
		}
		dir, err := disk.OpenDir(s.Path)
		if err == nil {
			s.ID, err = segment.Inspect(dir)
			err = errors.Join(err, dir.Close())
		}
		switch fs.KindOf(err) {
		case fs.KindInvalid, fs.KindUnsupported, fs.KindNotDir, fs.KindAccess:
			if err != nil {
				return nil, fmt.Errorf("disk %s: %w", s.Path, err)
			}
		}
		s.Err = err
	}
	return slots, nil
}

// Paths lists the paths of the slots for a message.
func Paths(slots []Slot) string {
	var list []string
	for i := range slots {
		list = append(list, slots[i].Path)
	}
	return strings.Join(list, ", ")
}

// WipeFlags returns the --wipe flags for the slots.
func WipeFlags(slots []Slot) string {
	var b strings.Builder
	for i := range slots {
		fmt.Fprintf(&b, " --wipe %s", slots[i].Path)
	}
	return b.String()[1:]
}

// CheckUnused refuses to create a file system on disks that hold another's data. In that case the
// data directory is empty because it is unmounted, mistyped or lost.
func CheckUnused(data string, l *Layout, slots []Slot) error {
	var used []Slot
	system := fs.SystemID("")
	for i := range slots {
		s := &slots[i]
		if !s.ID.Blank() && !s.Wipe {
			used = append(used, *s)
			system = max(system, s.ID.System)
		}
	}
	if len(used) == 0 && (len(l.UUIDs) == 0 || slices.ContainsFunc(slots, func(s Slot) bool { return s.Wipe })) {
		return nil
	}
	if len(used) == 0 {
		return fmt.Errorf("the metadata in %s and the disks %s are missing: "+
			"mount them; for a new file system, give another --data",
			data, Paths(slots))
	}
	what := "a file system of an earlier release (without an ID)"
	if system != "" {
		what = "file system " + string(system)
	}
	return fmt.Errorf("%s has no metadata, but there is data of %[3]s on %[2]s; nothing was changed\n"+
		"  if --data is the wrong directory or its disk is not mounted, correct that\n"+
		"  if other nodes have the files, join them with these disks: add --join HOST:PORT --token TOKEN\n"+
		"  if the metadata is lost, restore its newest copy from the disks: wakefs restore --data %[1]s%[4]s\n"+
		"  only if no file of that file system is needed any more, erase these disks: add %[5]s", data, Paths(used), what, DiskFlags(slots), WipeFlags(used))
}

// DiskFlags returns the --disk flags for the slots outside the data directory.
func DiskFlags(slots []Slot) string {
	var b strings.Builder
	for i := range slots {
		if filepath.IsAbs(slots[i].Folder) {
			fmt.Fprintf(&b, " --disk %s", slots[i].Path)
		}
	}
	return b.String()
}

// Assign determines which disks are missing, and rejects disks of other file systems. known reports
// whether the metadata has a disk with the UUID, which is the only evidence for disks of the first
// release.
func Assign(system fs.SystemID, known func(uuid string) bool, l *Layout, slots []Slot) error {
	at := make(map[string]string) // UUID → path
	for i := range slots {
		s := &slots[i]
		if s.ID.Blank() {
			s.Wipe, s.Gone = false, s.Wipe
			continue
		}
		if s.ID.UUID == "" { // damaged identity: trust the layout
			s.ID.UUID = l.uuidOf(s.Folder)
		}
		if s.ID.UUID == "" && !s.ID.Segments { // initialized but never used
			s.ID = segment.Identity{}
			continue
		}
		if err := s.CheckSystem(system, known); err != nil {
			if s.Wipe {
				s.ID = segment.Identity{}
				continue
			}
			return err
		}
		if other, twice := at[s.ID.UUID]; twice {
			return fmt.Errorf("the disks %s and %s are copies of one another (both are disk %s): "+
				"leave out the one that was used less recently", other, s.Path, s.ID.UUID)
		}
		s.Wipe = false // never wipe our own disk: the flag meant what was there before
		at[s.ID.UUID] = s.Path
	}
	return findLost(at, l, slots)
}

// CheckSystem returns an error unless the slot's disk belongs to the file system.
func (s *Slot) CheckSystem(system fs.SystemID, known func(uuid string) bool) error {
	switch {
	case s.ID.System == system:
		return nil
	case s.ID.System != "":
		return fmt.Errorf("the disk %s belongs to file system %s, but this node to %s: nothing was changed; %s",
			s.Path, s.ID.System, system, s.foreignAdvice())
	case known(s.ID.UUID) || !s.ID.Segments:
		return nil
	}
	return fmt.Errorf("the disk %s has data of another file system (created by a release without IDs; "+
		"disk %q is unknown here), but this node belongs to %s: nothing was changed; %s",
		s.Path, s.ID.UUID, system, s.foreignAdvice())
}

func (s *Slot) foreignAdvice() string {
	return "give the disk that was here before. This one may have the only copy of the other file system's files: " +
		"only if those are no longer needed, erase it with --wipe " + s.Path
}

// findLost assigns each missing disk to its former slot or, if disks were swapped, to a free one.
func findLost(at map[string]string, l *Layout, slots []Slot) error {
	var lost []string
	for i, uuid := range l.UUIDs {
		if at[uuid] != "" {
			continue
		}
		j := slices.IndexFunc(slots, func(s Slot) bool { return s.Folder == l.Disks[i] })
		switch {
		case j < 0:
			return fmt.Errorf("this node has its data on the disks %q, but %s was not given: "+
				"give all of them (you may add more)", l.Disks, l.Disks[i])
		case slots[j].ID.Blank():
			slots[j].Lost = uuid
		default:
			lost = append(lost, uuid)
		}
	}
	for i := range slots {
		if s := &slots[i]; len(lost) > 0 && s.ID.Blank() && s.Lost == "" && l.uuidOf(s.Folder) != "" {
			s.Lost, lost = lost[0], lost[1:]
		}
	}
	return nil
}

// CheckFolders rejects new disk folders that hold other files.
func CheckFolders(l *Layout, slots []Slot) error {
	for i := range slots {
		if s := &slots[i]; s.ID.Blank() && s.ID.Foreign != "" && l.uuidOf(s.Folder) == "" {
			return fmt.Errorf("%s is not empty (it contains %s) and is not a wakefs disk: give a dedicated folder, such as %s",
				s.Path, s.ID.Foreign, filepath.Join(s.Path, "wakefs"))
		}
	}
	return nil
}

// CheckPresent returns an error unless the folder holds the disk with the UUID. An unmounted disk
// leaves a folder that is empty, or has a segment that was created just as the disk went away.
func (s *Slot) CheckPresent(uuid string) error {
	dir, err := disk.OpenDir(s.Path)
	if err != nil {
		return err
	}
	id, err := segment.Inspect(dir)
	if err == nil && errors.Is(id.Damaged, fs.KindNotFound) {
		err = fmt.Errorf("%s has only stray files of a disk; is the disk mounted? %w", s.Path, id.Damaged)
	}
	if err == nil && id.UUID != uuid {
		err = fmt.Errorf("%s holds disk %q, not %s", s.Path, id.UUID, uuid)
	}
	return errors.Join(err, dir.Close())
}
