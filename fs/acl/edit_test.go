package acl

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
)

// TestEditsAdmitNobodyElse changes the entry of user 5 in lists that chmod has masked.
func TestEditsAdmitNobodyElse(t *testing.T) {
	permits := func(l List, uid, gid, want uint32) bool {
		return l.Permits(&fs.Attr{UID: 1, GID: 1, Mode: l.Mode()}, &fs.Cred{UID: uid, GID: gid}, want)
	}
	rapid.Check(t, func(t *rapid.T) {
		perm := func() uint16 { return rapid.Uint16Max(7).Draw(t, "perm") }
		before := List{
			{Owner, perm(), noID}, {NamedUser, perm(), 2}, {NamedUser, perm(), 5}, {OwningGroup, perm(), noID},
			{NamedGroup, perm(), 2}, {Mask, perm(), noID}, {Other, perm(), noID},
		}
		e := Entry{NamedUser, perm(), 5}
		for _, want := range []uint32{4, 2, 1} {
			if permits(before.With(e), 5, 3, want) != (uint32(e.Perm)&want != 0) {
				t.Fatalf("%v misjudges the user for %d", before.With(e), want)
			}
			for _, after := range []List{before.With(e), before.Without(e)} {
				if err := after.check(); err != nil {
					t.Fatal(after, err)
				}
				for i := range uint32(9) {
					uid, gid := 1+i/3, 1+i%3
					if permits(after, uid, gid, want) && !permits(before, uid, gid, want) {
						t.Fatalf("%v gives %d to %d:%d", after, want, uid, gid)
					}
				}
			}
		}
	})
}
