package wrap

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/terminal"
)

// AddedOrRemoved returns the local files that would come along now and did not at first, and the
// reverse. If it cannot find out, it fails only if the names beside the copied files have changed.
func (o *Origin) AddedOrRemoved() (names []string, err error) {
	if slices.ContainsFunc(o.Named, func(local string) bool { return !exists(local) }) {
		return nil, nil // the user has kept only the function's folder
	}

	var now *Function
	err = o.Repeat(func(options Options) (err error) {
		now, err = New(options)
		return err
	})
	if err != nil {
		return nil, o.checkListings(err)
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
