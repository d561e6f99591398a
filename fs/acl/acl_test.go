package acl_test

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

func TestPermits(t *testing.T) {
	list := acl.List{
		{Tag: acl.Owner, Perm: 6}, {Tag: acl.NamedUser, Perm: 4, ID: 11}, {Tag: acl.NamedUser, ID: 12},
		{Tag: acl.OwningGroup}, {Tag: acl.NamedGroup, Perm: 5, ID: 21}, {Tag: acl.Mask, Perm: 4},
		{Tag: acl.Other, Perm: 4},
	}
	for _, c := range []struct {
		what   string
		mode   uint32
		list   acl.List
		uid    uint32
		groups []uint32
		want   uint32
		ok     bool
	}{
		{"the owner", 0o400, nil, 10, nil, unix.R_OK, true},
		{"the owner has only the owner's bits", 0o044, nil, 10, []uint32{20}, unix.R_OK, false},
		{"the group", 0o040, nil, 11, []uint32{5, 20}, unix.R_OK, true},
		{"the group has only the group's bits", 0o004, nil, 11, []uint32{20}, unix.R_OK, false},
		{"others", 0o661, nil, 11, nil, unix.X_OK, true},
		{"others may not read", 0o661, nil, 11, nil, unix.R_OK, false},
		{"a named user", 0o640, list, 11, nil, unix.R_OK, true},
		{"an excluded user", 0o644, list, 12, []uint32{21}, unix.R_OK, false},
		{"one of two groups", 0o640, list, 13, []uint32{20, 21}, unix.R_OK, true},
		{"an excluded group", 0o644, list, 13, []uint32{20}, unix.R_OK, false},
		{"the mask", 0o640, list, 13, []uint32{21}, unix.X_OK, false},
		{"others beside an ACL", 0o644, list, 13, nil, unix.R_OK, true},
	} {
		a := &fs.Attr{Mode: fs.ModeRegular | c.mode, UID: 10, GID: 20}
		who := &fs.Cred{UID: c.uid, GID: 99, Groups: c.groups}
		if ok := c.list.Permits(a, who, c.want); ok != c.ok {
			t.Errorf("%s: %v", c.what, ok)
		}
	}
}

// A mode without the denied bits gives no user a permission that the ACL withholds.
func TestDenied(t *testing.T) {
	for bits := range uint16(1 << 15) {
		list := acl.List{
			{Tag: acl.Owner, Perm: 7},
			{Tag: acl.NamedUser, Perm: bits & 7, ID: 11},
			{Tag: acl.OwningGroup, Perm: bits >> 3 & 7},
			{Tag: acl.NamedGroup, Perm: bits >> 6 & 7, ID: 21},
			{Tag: acl.Mask, Perm: bits >> 9 & 7},
			{Tag: acl.Other, Perm: bits >> 12},
		}
		original := &fs.Attr{Mode: list.Mode(), UID: 10, GID: 20}
		plain := &fs.Attr{Mode: list.Mode() &^ list.Denied(), UID: 10, GID: 20}
		for _, who := range []fs.Cred{
			{UID: 11}, {UID: 11, GID: 20}, {UID: 12}, {UID: 12, GID: 20}, {UID: 12, GID: 21},
			{UID: 12, GID: 20, Groups: []uint32{21}},
		} {
			for _, want := range []uint32{unix.R_OK, unix.W_OK, unix.X_OK} {
				if acl.List(nil).Permits(plain, &who, want) && !list.Permits(original, &who, want) {
					t.Fatalf("%v: mode %o gives %v the permission %d", list, plain.Mode, who, want)
				}
			}
		}
	}
}
