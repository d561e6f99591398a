package acl

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

// A guard is a file or a directory above it, with IDs from 1 to 3.
type guard struct {
	attr fs.Attr
	list List
}

func drawGuard(t *rapid.T) guard {
	id := func() uint32 { return rapid.Uint32Range(1, 3).Draw(t, "id") }
	perm := func() uint16 { return rapid.SampledFrom([]uint16{7, 5, 0, 1, 4, 6}).Draw(t, "perm") }
	list := FromMode(uint32(perm()<<6 | perm()<<3 | perm()))
	for range rapid.IntRange(0, 3).Draw(t, "named") {
		list = list.With(Entry{rapid.SampledFrom([]Tag{NamedUser, NamedGroup}).Draw(t, "tag"), perm(), id()})
	}
	if rapid.IntRange(0, 4).Draw(t, "masked") == 0 {
		list.groupClass().Perm = perm()
	}
	return guard{fs.Attr{UID: id(), GID: id(), Mode: list.Mode()}, list}
}

// forEveryone calls check for users 1 to 4 in all combinations of groups. Users 1 and 2 are always
// in the group of their own ID.
func forEveryone(check func(*fs.Cred)) {
	for uid := uint32(1); uid <= 4; uid++ {
		for set := range 8 {
			cred := &fs.Cred{UID: uid, GID: 9}
			if gid, known := ownGroups(uid); known {
				cred.GID = gid
			}
			for gid := uint32(1); gid <= 3; gid++ {
				if set>>(gid-1)&1 != 0 {
					cred.Groups = append(cred.Groups, gid)
				}
			}
			check(cred)
		}
	}
}

func ownGroups(uid uint32) (uint32, bool) { return uid, uid <= 2 }

func TestIntersectionAdmitsNobodyElse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		files := rapid.SliceOfN(rapid.Custom(drawGuard), 1, 2).Draw(t, "files")
		dirs := rapid.SliceOfN(rapid.Custom(drawGuard), 0, 2).Draw(t, "dirs")
		var all []Audience
		for _, g := range files {
			all = append(all, g.list.Audience(&g.attr))
		}
		for _, g := range dirs {
			all = append(all, g.list.Visitors(&g.attr))
		}
		both := Intersect(all, ownGroups)
		result := drawGuard(t).attr
		list := both.List(result.UID, result.GID, false)
		if err := list.check(); err != nil {
			t.Fatal(list, err)
		}
		result.Mode = list.Mode()
		forEveryone(func(cred *fs.Cred) {
			for _, want := range []uint32{mayRead, mayWrite} {
				permitted := true
				for _, g := range files {
					permitted = permitted && g.list.Permits(&g.attr, cred, want)
				}
				for _, g := range dirs {
					permitted = permitted && g.list.Permits(&g.attr, cred, maySearch)
				}
				if cred.UID != result.UID && list.Permits(&result, cred, want) && !permitted {
					t.Fatalf("%v gives %d to %v", list, want, cred)
				}
			}
		})
	})
}

func TestResultOfOneFileHasItsReaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := drawGuard(t)
		audience := Intersect([]Audience{g.list.Audience(&g.attr)}, ownGroups)
		list := audience.List(g.attr.UID, g.attr.GID, false)
		result := fs.Attr{UID: g.attr.UID, GID: g.attr.GID, Mode: list.Mode()}
		forEveryone(func(cred *fs.Cred) {
			if cred.UID != g.attr.UID && list.Permits(&result, cred, mayRead) != g.list.Permits(&g.attr, cred, mayRead) {
				t.Fatalf("%v differs from the source for %v", list, cred)
			}
		})
		if g.list.Minimal() && !list.Minimal() {
			t.Fatalf("a source without an ACL gives %v", list)
		}
	})
}
