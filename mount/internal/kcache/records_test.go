package kcache

import (
	"maps"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestRecordsAreAMap(t *testing.T) {
	values := []inode{
		{},
		{lookups: 1, namedFile: true, cached: cachedAttr{data: 3, opened: 3, lease: 9}},
		{lookups: 2, cached: cachedAttr{data: 4, opened: 3}},
		{lookups: 1, size: cachedSize{atLeast: 5, settled: 5, doubtful: true}},
		{lookups: 1, cached: cachedAttr{drop: new(pageDrop)}},
	}
	rng := testkit.Rand(t)
	var r records
	twin := map[fs.Ino]inode{}

	for range 1000 {
		ino := fs.Ino(rng.IntN(4))
		if i := rng.IntN(len(values) + 1); i < len(values) {
			r.set(ino, values[i])
			twin[ino] = values[i]
		} else {
			r.remove(ino)
			delete(twin, ino)
		}

		got, found := r.find(ino)
		if want, exists := twin[ino]; got != want || found != exists {
			t.Fatalf("got %+v, %v; want %+v, %v", got, found, want, exists)
		}
		if list := slices.Sorted(slices.Values(r.list())); !slices.Equal(list, slices.Sorted(maps.Keys(twin))) {
			t.Fatalf("the list is %v for %v", list, twin)
		}
	}
}

func TestLookupIsPacked(t *testing.T) {
	k := soleMount(t, &fakeKernel{})
	a := fs.Attr{Ino: 2, Mode: fs.ModeRegular | 0o644, Nlink: 1, UID: 7, Size: 10, Mtime: 11, DataVersion: 3}
	for range 2 {
		r := k.Begin(0, 0)
		k.GrantAttr(t.Context(), &r, &a, NamesInode)
	}

	p := k.inodes.lock(a.Ino)
	defer p.mu.Unlock()
	if p.packed[a.Ino] == nil {
		t.Errorf("%+v is not packed", p.get(a.Ino))
	}
}
