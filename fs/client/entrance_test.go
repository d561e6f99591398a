package client_test

import (
	"fmt"
	"path"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

func TestEntranceOfScripts(t *testing.T) {
	const ada, bob, team, staff = 1001, 1002, 60, 50
	const file, folder, setgid = fs.ModeRegular | 0o666, fs.ModeDir | 0o777, fs.ModeDir | 0o2777
	tree := []struct {
		path           string
		uid, gid, mode uint32
	}{
		{"/triggers/ada", ada, ada, folder}, {"/triggers/ada/sub", ada, ada, folder},
		{"/triggers/ada/roots", 0, 0, file}, {"/triggers/ada/own", ada, ada, file},
		{"/triggers/ada/rootdir", 0, 0, folder}, {"/triggers/open", 0, staff, setgid},
		{"/triggers/open/file", ada, staff, file}, {"/triggers/open/dir", ada, staff, folder},
		{"/own", ada, ada, file}, {"/teams", ada, team, file}, {"/staffs", ada, staff, file},
		{"/roots", 0, ada, file}, {"/bobs", bob, ada, file}, {"/dir", ada, ada, folder},
	}
	for _, tt := range []struct {
		how, from, to string
		admitted      bool
	}{
		{"mv", "/own", "/triggers/ada/x.go", true},
		{"mv", "/teams", "/triggers/ada/x.go", true},
		{"mv", "/own", "/triggers/ada/roots", true},
		{"mv", "/staffs", "/triggers/ada/x.go", false},
		{"mv", "/roots", "/triggers/ada/sub/x.go", false},
		{"mv", "/bobs", "/triggers/x.go", false},
		{"mv", "/dir", "/triggers/ada/dir", false},
		{"mv", "/dir", "/triggers", false},
		{"mv", "/roots", "/dir/x.go", true},
		{"mv", "/triggers/ada/roots", "/triggers/ada/x.go", false},
		{"mv", "/triggers/ada/roots", "/x.go", true},
		{"mv", "/triggers/ada/sub", "/triggers/sub", true},
		{"mv", "/triggers/ada/rootdir", "/triggers/sub", false},
		{"mv", "/triggers/open/file", "/triggers/open/x.go", true},
		{"mv", "/triggers/open/file", "/triggers/ada/x.go", false},
		{"mv", "/triggers/open/dir", "/triggers/open/x", true},
		{"mv", "/triggers/open/dir", "/triggers/ada/x", false},
		{"exchange", "/triggers/ada/own", "/teams", true},
		{"exchange", "/triggers/ada/own", "/roots", false},
		{"ln", "/own", "/triggers/ada/x.go", true},
		{"ln", "/roots", "/triggers/ada/x.go", false},
		{"ln", "/staffs", "/triggers/ada/x.go", false},
	} {
		for _, linked := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s %s %s, linked %v", tt.how, tt.from, tt.to, linked), func(t *testing.T) {
				w, ctx := testcluster.New(t), t.Context()
				c := client.New(client.Options{Meta: w.Meta, Stripes: w.Stripes, Clock: w.Clock.Load})
				resolve := func(p string) fs.Ino {
					a, err := c.Resolve(ctx, p, true)
					if err != nil {
						t.Fatal(err)
					}
					return a.Ino
				}
				create := func(p string, uid, gid, mode uint32, target string) {
					op := &fs.Create{Parent: resolve(path.Dir(p)), Name: path.Base(p), Mode: mode, Target: target}
					if _, err := c.Make(ctx, &fs.Cred{UID: uid, GID: gid}, op); err != nil {
						t.Fatal(err)
					}
				}
				if linked {
					create("/code", 0, 0, folder, "")
					create("/triggers", 0, 0, fs.ModeSymlink|0o777, "code")
				} else {
					create("/triggers", 0, 0, folder, "")
				}
				for _, e := range tree {
					create(e.path, e.uid, e.gid, e.mode, "")
				}
				name := func(cred *fs.Cred) (err error) {
					dir, base := resolve(path.Dir(tt.to)), path.Base(tt.to)
					if tt.how == "ln" {
						_, err = c.Link(ctx, cred, resolve(tt.from), dir, base)
						return err
					}
					_, err = c.Rename(ctx, cred, &fs.Rename{
						Parent: resolve(path.Dir(tt.from)), Name: path.Base(tt.from), NewParent: dir, NewName: base,
						Exchange: tt.how == "exchange",
					})
					return err
				}
				err := name(&fs.Cred{UID: ada, GID: ada, Groups: []uint32{team}})
				if tt.admitted && err != nil || !tt.admitted && fs.KindOf(err) != fs.KindCrossDevice {
					t.Fatalf("as the user: %v", err)
				}
				if tt.admitted || tt.to == "/triggers" {
					return
				}
				if err := name(&fs.Cred{}); err != nil {
					t.Errorf("as root: %v", err)
				}
			})
		}
	}
}
