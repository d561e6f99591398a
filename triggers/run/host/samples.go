package host

import (
	"fmt"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/result"
)

// Samples returns sources that restrict a result as all files at and below some paths would. Of the
// files in a folder it has one for each set of permissions, so their number hardly matters. It
// leaves out what does not exist, and does not descend into the folders in skip.
func (h *Host) Samples(paths, skip []string) ([]string, error) {
	var all []string
	for _, p := range paths {
		s := sampler{h: h, skip: skip, found: map[string]sample{}}
		if err := s.addNamed(p); err != nil {
			return nil, toScript(err)
		}
		for _, one := range s.found {
			all = append(all, one.path)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

type sampler struct {
	h     *Host
	skip  []string
	found map[string]sample // by the permissions of the file and of the folders above it
}

// A sample is the oldest file of its kind. The call depends on it, and a newer one may be a log
// that keeps changing.
type sample struct {
	path    string
	changed int64
}

// isOutOfReach reports whether the function's program would find nothing at a path either.
func isOutOfReach(err error) bool {
	return slices.Contains([]fs.Kind{fs.KindNotFound, fs.KindNotDir, fs.KindAccess, fs.KindLoop}, fs.KindOf(err))
}

func permissionsOf(n *result.Inode) string { return fmt.Sprintln(n.UID, n.GID, n.Mode, n.ACL) }

// addNamed adds the file or the folder to which a path leads.
func (s *sampler) addNamed(p string) error {
	a, err := s.h.paths.Resolve(s.h.ctx, p, true)
	switch {
	case isOutOfReach(err):
		return nil
	case err != nil:
		return err
	case a.IsDir():
		return s.addFolder(p, "")
	}
	s.found[p] = sample{path: p}
	return nil
}

// addFolder adds the files below a folder. above has the permissions on the way to them.
func (s *sampler) addFolder(p, above string) error {
	dir, err := s.h.paths.resolveFor(s.h.ctx, list, p, true)
	if err == nil {
		s.h.reads.Listed(dir.Ino)
	}

	const page = 1000
	for after := ""; err == nil; {
		var entries []fs.Dirent
		entries, err = s.h.listWhole(dir.Ino, after, page)
		if len(entries) == 0 {
			break
		}

		for i := range entries {
			after = entries[i].Name
			if err := s.addEntry(path.Join(p, after), &entries[i].Attr, above); err != nil {
				return err
			}
		}
	}
	if isOutOfReach(err) {
		return nil
	}
	return err
}

func (s *sampler) addEntry(p string, a *fs.Attr, above string) error {
	if a.Mode&fs.ModeType == fs.ModeSymlink {
		return s.addLink(p)
	}
	if slices.Contains(s.skip, p) || !a.IsDir() && !a.IsRegular() {
		return nil
	}

	n, err := s.h.dirInode(a) // which adds no precondition
	if err != nil {
		return err
	}
	if a.IsDir() {
		return s.addFolder(p, above+permissionsOf(&n))
	}
	s.note(above+permissionsOf(&n), sample{p, a.Ctime})
	return nil
}

// addLink adds what a symbolic link leads to. A folder there stands for its files.
func (s *sampler) addLink(p string) error {
	trail, err := s.h.paths.Trail(s.h.ctx, p, true)
	if isOutOfReach(err) {
		return nil
	}
	if err != nil {
		return err
	}

	kind := "link "
	for i := range trail {
		n, err := s.h.dirInode(&trail[i])
		if err != nil {
			return err
		}
		kind += permissionsOf(&n)
	}
	s.note(kind, sample{p, trail.End().Ctime})
	return nil
}

func (s *sampler) note(kind string, file sample) {
	if other, ok := s.found[kind]; !ok || file.changed < other.changed {
		s.found[kind] = file
	}
}
