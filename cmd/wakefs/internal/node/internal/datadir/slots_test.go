package datadir

import (
	"errors"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/fs"
)

func TestAssign(t *testing.T) {
	const ours, theirs = fs.SystemID("0123456789abcdef0123456789abcdef"), fs.SystemID("fedcba9876543210fedcba9876543210")
	mine := func(uuid string) segment.Identity { return segment.Identity{UUID: uuid, System: ours, Segments: true} }
	old := func(uuid string) segment.Identity { return segment.Identity{UUID: uuid, Segments: true} }
	l := &Layout{Disks: []string{"/a", "/b", "/c"}, UUIDs: []string{"ua", "ub", "uc"}}
	known := func(uuid string) bool { return uuid == "ua" || uuid == "ub" || uuid == "uc" }
	for _, c := range []struct {
		name string
		ids  [3]segment.Identity
		wipe bool // --wipe /c
		lost string
		want string // part of the error; empty for success
	}{
		{name: "as they were", ids: [3]segment.Identity{mine("ua"), mine("ub"), mine("uc")}},
		{name: "swapped", ids: [3]segment.Identity{mine("uc"), mine("ua"), mine("ub")}},
		{name: "first release", ids: [3]segment.Identity{old("ua"), old("ub"), old("uc")}},
		{
			name: "first release, foreign", ids: [3]segment.Identity{old("ua"), old("ub"), old("ux")},
			want: "another file system",
		},
		{name: "one missing", ids: [3]segment.Identity{mine("ua"), mine("ub"), {}}, lost: "uc"},
		{name: "swapped and missing", ids: [3]segment.Identity{mine("uc"), mine("ub"), {}}, lost: "ua"},
		{
			name: "foreign", ids: [3]segment.Identity{mine("ua"), mine("ub"), {UUID: "uc", System: theirs}},
			want: string(theirs),
		},
		{
			name: "foreign, wiped", ids: [3]segment.Identity{mine("ua"), mine("ub"), {UUID: "ux", System: theirs}},
			wipe: true, lost: "uc",
		},
		{name: "ours is never wiped", ids: [3]segment.Identity{mine("ua"), mine("ub"), mine("uc")}, wipe: true},
		{name: "twice", ids: [3]segment.Identity{mine("ua"), mine("ub"), mine("ub")}, want: "copies"},
		{
			name: "damaged",
			ids:  [3]segment.Identity{mine("ua"), mine("ub"), {Segments: true, Damaged: errors.New("corrupt")}},
		},
	} {
		slots := []Slot{
			{Folder: "/a", Path: "/a", ID: c.ids[0]}, {Folder: "/b", Path: "/b", ID: c.ids[1]},
			{Folder: "/c", Path: "/c", ID: c.ids[2], Wipe: c.wipe},
		}
		err := Assign(ours, known, l, slots)
		if c.want != "" {
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: %v, want %q", c.name, err, c.want)
			}
			continue
		}
		if err != nil || slots[2].Lost != c.lost || slots[2].Wipe != (c.wipe && c.lost != "") {
			t.Errorf("%s: %v, %+v", c.name, err, slots[2])
		}
	}
}
