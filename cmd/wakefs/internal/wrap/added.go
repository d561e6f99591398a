package wrap

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/mountpoint"
	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// AddedOrRemoved returns the local files that would come along now and did not at first, and the
// reverse. If it cannot find out, it fails only if the names beside the copied files have changed.
func (o *Origin) AddedOrRemoved() (names []string, err error) {
	now, err := o.present()
	if err != nil {
		return nil, o.checkListings(err)
	}
	if now == nil {
		return nil, nil
	}

	all := maps.Clone(now.sources)
	maps.Copy(all, o.Sources)
	for _, local := range slices.Sorted(maps.Keys(all)) {
		if o.Sources[local] == "" || now.sources[local] == "" {
			names = append(names, strings.TrimPrefix(local, o.Dir+"/"))
		}
	}
	return names, nil
}

// Redirected returns the local paths that lead to another folder of wakefs than at first, or that
// have begun or ceased to lead there.
func (o *Origin) Redirected() (names []string) {
	if o.Format == 0 {
		return nil
	}

	links := map[string]string{}
	if now, _ := o.present(); now != nil { // AddedOrRemoved reports the error
		links = now.links()
	}
	table, _ := mountpoint.ReadTable() // without it, nothing counts as mounted
	isMounted := !slices.ContainsFunc(o.Mounts, func(dir string) bool { return table[dir] == "" })
	for local := range o.Links {
		links[local] = o.Links[local]
		if isMounted && exists(local) {
			links[local], _ = table.Locate(local)
		}
	}

	for _, local := range slices.Sorted(maps.Keys(links)) {
		if links[local] != o.Links[local] {
			names = append(names, strings.TrimPrefix(local, o.Dir+"/"))
		}
	}
	return names
}

// links returns Origin.Links. Mount points are left out, because they come and go.
func (f *Function) links() map[string]string {
	links := map[string]string{}
	for _, v := range f.volumes {
		if !v.Spells && !slices.Contains(f.mounts, v.Path) {
			links[v.Path] = v.Folder
		}
	}
	return links
}

// present returns the function as it would be written now. It returns nil if the user has kept
// only the function's folder.
func (o *Origin) present() (*Function, error) {
	if o.now != nil || slices.ContainsFunc(o.Named, func(local string) bool { return !exists(local) }) {
		return o.now, nil
	}

	err := o.Repeat(func(options Options) (err error) {
		o.now, err = New(options)
		return err
	})
	return o.now, err
}

// HasOtherNames reports whether the names that the function only knows of have changed. A call
// fails for a file that was left out only if the record has its name.
func (o *Origin) HasOtherNames() bool {
	now, _ := o.present() // AddedOrRemoved reports the error
	if now == nil {
		return false
	}

	var before, after string
	for _, name := range []string{now.Record, namesFile(o.Options.Name)} {
		text, ok := readSmall(filepath.Join(o.Dir, o.Options.Name, name))
		if !ok { // the user has removed the private part
			return false
		}
		before, after = before+text, after+now.Files[name]
	}
	return !maps.Equal(namesIn(before), namesIn(after))
}

// namesIn returns the paths of a record, and whether a call fails that reads each.
func namesIn(record string) map[string]bool {
	r, err := terminal.Parse(record)
	if err != nil {
		return nil
	}

	names := map[string]bool{}
	for _, e := range r.Entries {
		isEmpty := e.Kind == terminal.LeftOut && e.Size == 0
		names[e.Path] = e.IsMissing() && !isEmpty
	}
	for _, p := range r.Machine {
		names[p] = true
	}
	return names
}

func (o *Origin) checkListings(cause error) error {
	now := listingsOf(o.Sources)
	for _, dir := range slices.Sorted(maps.Keys(o.Listings)) {
		if now[dir] != o.Listings[dir] {
			return fmt.Errorf("files were added to or removed from %q, and the function cannot be written again: %w", dir, cause)
		}
	}
	return nil
}

// listingsOf returns a checksum of the names in each directory that has one of the sources.
func listingsOf(sources map[string]string) map[string]string {
	listings := map[string]string{}
	for local := range sources {
		listings[filepath.Dir(local)] = ""
	}

	for dir := range listings {
		entries, _ := os.ReadDir(dir) // one that is gone has no names
		var names []string
		for _, e := range entries {
			if !terminal.IsCache(e.Name()) {
				names = append(names, e.Name())
			}
		}
		listings[dir] = checksum(strings.Join(names, "/"))
	}
	return listings
}
