package userfs

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

func TestSharedWithFindsFoldersBelowTheTop(t *testing.T) {
	const office = 2000
	a := newAlbum(t, "/teams/invoices/a", "/closed/invoices/a")
	ino := func(p string) fs.Ino {
		dir, err := a.Stat(t.Context(), p)
		a.must(err)
		return dir.Ino
	}
	list := acl.FromMode(0o700).With(acl.Entry{Tag: acl.NamedGroup, ID: office, Perm: permAll})
	for _, p := range []string{"/teams/invoices", "/closed/invoices"} {
		a.propose(&fs.SetXattr{Ino: ino(p), Name: acl.Access, Value: list.Bytes()})
	}
	a.propose(&fs.SetAttr{Ino: ino("/closed"), Set: fs.SetMode, Mode: 0o744})

	member := fs.Cred{UID: 7, GID: 7, Groups: []uint32{office}}
	found, complete, err := a.SharedWith(t.Context(), member, map[string]bool{"/home": true})
	a.must(err)
	if len(found) != 1 || found[0].Path != "/teams/invoices" || !complete {
		t.Errorf("it finds %+v, complete: %v", found, complete)
	}
}
