package trial

import (
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// placeForFolder returns a path at which a folder of samples is one delivery, or "" if no rule
// selects folders. It uses the folder's name if that can match.
func placeForFolder(spec *script.Spec, local string) string {
	at := slices.IndexFunc(spec.Rules, func(r script.Rule) bool { return r.SelectsFolders() })
	if at < 0 {
		return ""
	}
	globs := spec.Rules[at].Globs
	glob := globs[slices.IndexFunc(globs, func(g string) bool { return strings.HasSuffix(g, "/") })]

	name := filepath.Base(local)
	if name == "." || name == ".." {
		name = "sample"
	}
	place := matching(strings.TrimSuffix(glob, "/"), strings.TrimSuffix(name, path.Ext(name)))
	if named := path.Join(path.Dir(place), name); spec.FolderOf(named+"/file") == named {
		return named
	}
	return place
}

// asFolders replaces the arrivals of the files in folders that rules select by one for each folder.
func (s *scratch) asFolders(ctx context.Context, spec *script.Spec, events []fs.Event) (all []fs.Event, err error) {
	seen := make(map[string]bool)
	for _, e := range events {
		folder := spec.FolderOf(e.Path)
		if folder == "" || e.Type != fs.EventArrive {
			all = append(all, e)
			continue
		}
		if seen[folder] {
			continue
		}
		seen[folder] = true

		a, err := s.files.Resolve(ctx, folder, true)
		if err != nil {
			return nil, err
		}
		all = append(all, fs.Event{
			Type: e.Type, Time: e.Time, Path: folder, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size,
			UID: a.UID, GID: a.GID,
		})
	}
	return all, nil
}
