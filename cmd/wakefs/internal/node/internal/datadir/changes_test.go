package datadir

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/chunks/segment"
)

// TestChangesOverrideFlags starts a node with various flags after /a was removed and /c added.
func TestChangesOverrideFlags(t *testing.T) {
	l := Layout{Disks: []string{"/a", "/b"}, UUIDs: []string{"A", "B"}}
	l.PutDisk("/c", "C")
	l.RemoveDisk("A")
	for name, c := range map[string]struct {
		flags []string
		found map[string]string // folder → UUID
		want  []string
	}{
		"the old flags":          {[]string{"/a", "/b"}, map[string]string{"/a": "A", "/b": "B", "/c": "C"}, []string{"/b", "/c"}},
		"an empty mount point":   {[]string{"/a", "/b"}, map[string]string{"/b": "B", "/c": "C"}, []string{"/b", "/c"}},
		"the new flags":          {[]string{"/c", "/b"}, map[string]string{"/b": "B", "/c": "C"}, []string{"/c", "/b"}},
		"the added disk missing": {[]string{"/b"}, map[string]string{"/b": "B"}, []string{"/b", "/c"}},
		"the added disk moved":   {[]string{"/b", "/d"}, map[string]string{"/b": "B", "/d": "C"}, []string{"/b", "/d"}},
		"in the removed folder":  {[]string{"/a", "/b"}, map[string]string{"/a": "C", "/b": "B"}, []string{"/a", "/b"}},
	} {
		var slots []Slot
		for _, folder := range l.WithAdded(c.flags) {
			slots = append(slots, Slot{Folder: folder, Path: folder, ID: segment.Identity{UUID: c.found[folder]}})
		}
		use, _ := l.Select(slots)
		var got []string
		for _, s := range use {
			got = append(got, s.Folder)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the node uses %q, want %q", name, got, c.want)
		}
	}
}
