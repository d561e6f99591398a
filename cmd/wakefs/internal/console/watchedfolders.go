package console

import (
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// The pages about functions say which of their folders have files that need a person. They count as
// the page of each folder does, so only in their event streams.

// maxWatched bounds the folders that one page counts.
const maxWatched = 16

// watchedFolders returns the highest folders within top in which the rules of functions match.
// Those of the functions that were called last come first.
func watchedFolders(functions []admin.Activity, top string) (highest []string) {
	var all []string
	for _, a := range slices.SortedStableFunc(slices.Values(functions), func(a, b admin.Activity) int {
		return b.LastAt.Compare(a.LastAt)
	}) {
		all = append(all, slices.DeleteFunc(inputsOf(a.On), func(in string) bool { return !path.IsAbs(in) })...)
	}
	for _, dir := range all {
		if len(highest) < maxWatched && script.Within(dir, top) && !isWithinAny(dir, highest) {
			highest = slices.DeleteFunc(highest, func(below string) bool { return script.Within(below, dir) })
			highest = append(highest, dir)
		}
	}
	return highest
}

func isWithinAny(p string, folders []string) bool {
	return slices.ContainsFunc(folders, func(dir string) bool { return script.Within(p, dir) })
}

// needyFolders is needyAmong for the user's functions.
func (r *request) needyFolders() []asideFolder {
	functions, _ := r.functions() // the page reports the error
	return r.needyAmong(watchedFolders(functions, "/"))
}

// addNeedyBelow counts the files that need a person in the watched folders below an unwatched one.
func (d *folderData) addNeedyBelow(r *request) {
	functions, _ := r.allFunctions() // the folder is worth showing without them
	for _, f := range r.needyAmong(watchedFolders(functions, d.Path)) {
		d.Attention.Aside = append(d.Attention.Aside, f)
		for _, row := range d.Rows {
			if script.Within(f.Path, path.Join(d.Path, row.Name)) {
				row.Needy += f.Files
			}
		}
	}
}

// needyAmong returns those of the watched folders in which files need a person, and the folders to
// which such files have been moved. It returns none outside a stream.
func (r *request) needyAmong(watched []string) (list []asideFolder) {
	if r.memory.folder == nil {
		return nil
	}
	known := r.memory.watched
	r.memory.watched = map[string]*asideStates{}

	files := map[string]int{}
	for _, dir := range watched {
		a, err := r.user.files.Stat(r.Context(), dir)
		if err != nil || !a.IsDir() { // a folder may be missing, or closed to the user
			continue
		}
		s := known[dir]
		if s == nil {
			s = new(asideStates)
		}
		r.memory.watched[dir] = s

		d := &folderData{place: placeOf(dir, a), Watched: true}
		t := r.tallyOf(dir, true)
		t.mu.Lock()
		t.countFurtherLocked(r, d, true, false)
		files[dir] = max(t.files, t.soFar)
		t.mu.Unlock()

		s.update(r, d)
		for _, f := range s.folders {
			if !isWithinAny(f.Path, watched) {
				files[f.Path] = f.Files
			}
		}
	}

	for _, dir := range slices.Sorted(maps.Keys(files)) {
		if files[dir] > 0 {
			list = append(list, asideFolder{dir, files[dir]})
		}
	}
	return list
}
