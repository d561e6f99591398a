package wake

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// A unit is what one call handles: a file with what //wake:needs names, or a folder.

// askUnit sets r.mates and r.sources.
func (r *jobRun) askUnit() (err error) {
	if r.file == "" { // a schedule runs the job
		return nil
	}

	file, err := r.c.begin("stat", r.file)
	if err != nil {
		return err
	}
	r.mates, r.sources, err = r.c.host.Unit(file, r.ownFolders())
	if err != nil {
		return fmt.Errorf("cannot look at the files that go with %q: %w", r.file, err)
	}
	return nil
}

// ownFolders returns the folders that the job writes to, which are never part of a delivery.
func (r *jobRun) ownFolders() (folders []string) {
	for _, p := range append([]string{r.Out, r.out, r.Done, r.Failed, r.State}, r.Folders...) {
		if p != "" {
			folders = append(folders, path.Clean(p))
		}
	}
	return folders
}

// withUnit adds the unit's sources to others.
func (r *jobRun) withUnit(from []string) []string {
	rest := slices.DeleteFunc(slices.Clone(r.sources), func(p string) bool { return slices.Contains(from, p) })
	return slices.Concat(from, rest)
}

// parts returns what moves with the unit. The first is the file, or the folder that stands for it.
func (r *jobRun) parts() ([]string, error) {
	folder := path.Dir(r.file)
	if strings.HasSuffix(r.Match, "/") {
		folder = r.file
	} else if !slices.Contains(r.mates, folder) {
		return r.fileAndMates(), nil
	}
	if !r.mustStay(folder) {
		return []string{folder}, nil
	}

	entries, err := r.c.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var parts []string
	for _, entry := range entries {
		p := path.Join(folder, entry.Name())
		hasOwnMarker := folder != r.file && entry.IsDir() && r.c.Exists(path.Join(p, path.Base(r.file)))
		switch {
		case p == r.file:
			parts = slices.Insert(parts, 0, p)
		case !hasOwnMarker && !r.mustStay(p):
			parts = append(parts, p)
		}
	}
	return parts, nil
}

// fileAndMates leaves out the mates that move with another part.
func (r *jobRun) fileAndMates() []string {
	parts := []string{r.file}
	for _, mate := range slices.Sorted(slices.Values(r.mates)) { // a folder before what is in it
		isCarried := slices.ContainsFunc(parts, func(p string) bool { return isWithin(mate, p) })
		if !isCarried && !r.mustStay(mate) {
			parts = append(parts, mate)
		}
	}
	return parts
}

// mustStay reports whether a path is one of the job's folders, or lies above one.
func (r *jobRun) mustStay(p string) bool {
	folders := slices.Concat(r.ownFolders(), r.Paths, []string{r.In})
	return slices.ContainsFunc(folders, func(folder string) bool { return isWithin(path.Clean(folder), p) })
}
