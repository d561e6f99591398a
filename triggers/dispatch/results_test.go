package dispatch

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// people are the users whose access the tests report.
var people = []struct {
	name string
	cred fs.Cred
}{
	{"ada", fs.Cred{UID: ada, GID: ada}},
	{"bob", fs.Cred{UID: bob, GID: bob}},
	{"friend", fs.Cred{UID: 1003, GID: 1003, Groups: []uint32{ada}}},
	{"clerk", fs.Cred{UID: 1004, GID: 1004, Groups: []uint32{staff}}},
	{"stranger", fs.Cred{UID: 1005, GID: 1005}},
}

// whoCan names the people for whom try succeeds. Their changes are discarded.
func (c *cluster) whoCan(try func(w testcluster.World) error) string {
	var names []string
	for _, person := range people {
		w, _ := c.WorldOf(person.cred)
		if try(w) == nil {
			names = append(names, person.name)
		}
	}
	return strings.Join(names, " ")
}

func (c *cluster) readersOf(name string) string {
	return c.whoCan(func(w testcluster.World) error {
		_, err := w.ReadFile(name)
		return err
	})
}

const everybody = "ada bob friend clerk stranger"

func TestResultOfClosedFolder(t *testing.T) {
	testkit.Slow(t)
	type owned struct {
		uid, gid uint32
		mode     iofs.FileMode
	}
	file := owned{ada, ada, 0o644}
	for _, tt := range []struct {
		outer, inner, file    owned
		result, want, readers string
	}{
		{owned{0, 0, 0o755}, owned{ada, ada, 0o755}, file, "/out/r", "1001:1001 644", everybody},
		{owned{0, 0, 0o711}, owned{ada, ada, 0o755}, file, "/out/r", "1001:1001 644", everybody},
		{owned{0, 0, 0o755}, owned{ada, ada, 0o700}, file, "/out/r", "1001:1001 600", "ada"},
		{owned{ada, ada, 0o700}, owned{ada, ada, 0o755}, file, "/out/r", "1001:1001 600", "ada"},
		{owned{0, 0, 0o755}, owned{ada, ada, 0o750}, file, "/out/r", "1001:1001 640", "ada friend"},
		{owned{0, 0, 0o755}, owned{0, staff, 0o770}, file, "/out/r", "1001:1001 640", "ada clerk"},
		{owned{0, 0, 0o755}, owned{0, staff, 0o705}, file, "/out/r", "1001:1001 644", "ada bob stranger"},
		{owned{0, 0, 0o700}, owned{ada, ada, 0o755}, file, "/out/r", "0:1001 600", ""},
		{owned{0, 0, 0o755}, owned{bob, bob, 0o700}, file, "/out/r", "0:1001 640", "bob"},
		{owned{0, 0, 0o755}, owned{bob, bob, 0o700}, owned{ada, ada, 0o600}, "/out/r", "0:1001 600", ""},
		{owned{bob, bob, 0o700}, owned{0, staff, 0o750}, file, "/out/r", "0:1001 600", ""},
		// A folder that also contains the result still guards it.
		{owned{0, staff, 0o750}, owned{ada, ada, 0o700}, file, "/outer/inner/thumbs/r", "1001:1001 644", ""},
		{owned{0, staff, 0o750}, owned{ada, ada, 0o700}, file, "/outer/r", "1001:1001 600", ""},
	} {
		build := func(w testcluster.World) {
			w.MakeFolder("/outer", tt.outer.uid, tt.outer.gid, tt.outer.mode)
			w.MakeFolder("/outer/inner", tt.inner.uid, tt.inner.gid, tt.inner.mode)
			w.MakeFile("/outer/inner/f", tt.file.uid, tt.file.gid, tt.file.mode)
			w.SymlinkOf("/outer/inner/f", "/link", 0)
			for _, source := range []string{"/outer/inner/f", "/link"} {
				must(w.T, w.WriteFileFrom(tt.result, nil, source))
				if got := w.Describe(tt.result); got != tt.want+" " {
					w.T.Errorf("%v: the result of %s is %s", tt, source, got)
				}
			}
		}
		inBoth(t, fmt.Sprint(tt), func(_ *testing.T, w testcluster.World) { build(w) })
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) { build(w) })
		if got := c.readersOf(tt.result); got != tt.readers {
			t.Errorf("%v: the readers are %q", tt, got)
		}
	}
}

func TestResultOfFileWithACL(t *testing.T) {
	for _, tt := range []struct {
		on      string
		acl     []byte
		readers string
	}{
		{"/in/f", testcluster.ACLOf(4, 0, 4, 0), "ada bob"},
		{"/in/f", testcluster.ACLOf(0, 4, 4, 4), "ada friend clerk stranger"},
		{"/in/f", testcluster.ACLOf(6, 4, 6, 4), everybody},
		{"/in", testcluster.ACLOf(5, 0, 5, 0), "ada bob"},
		{"/in", testcluster.ACLOf(0, 5, 5, 5), "ada friend clerk stranger"},
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/in", ada, ada, 0o755)
			w.MakeFile("/in/f", ada, ada, 0o644)
			must(t, w.SetXattr(tt.on, acl.Access, tt.acl))
			must(t, w.WriteFileFrom("/in the same call", nil, "/in/f"))
		})
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.WriteFileFrom("/later", nil, "/in/f")) })
		for _, name := range []string{"/in/f", "/in the same call", "/later"} {
			if got := c.readersOf(name); got != tt.readers {
				t.Errorf("with the ACL %x on %s, %q can read %s, want %q", tt.acl, tt.on, got, name, tt.readers)
			}
		}
	}
}

// Bob's default ACL must not open a result to him unless he can read its source.
func TestResultInFolderWithDefaultACL(t *testing.T) {
	for _, tt := range []struct {
		name         string
		folder, file iofs.FileMode
		namesBob     []string
		readers      string
	}{
		{"a public file", 0o755, 0o644, nil, everybody},
		{"a file of a group", 0o755, 0o640, nil, "ada friend"},
		{"a folder of a group", 0o750, 0o644, nil, "ada friend"},
		{"a file that names him, in a folder that does not", 0o750, 0o640, []string{"/in/f"}, "ada friend"},
		{"a file and folder that name him", 0o750, 0o640, []string{"/in", "/in/f"}, "ada bob friend"},
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/in", ada, ada, tt.folder)
			w.MakeFile("/in/f", ada, ada, tt.file)
			for _, p := range tt.namesBob {
				must(t, w.SetXattr(p, acl.Access, testcluster.ACLOf(5, 5, 5, 0)))
			}
			w.MakeFolder("/out", bob, bob, 0o755)
			must(t, w.SetXattr("/out", acl.Default, testcluster.ACLOf(5, 5, 5, 5)))
			must(t, w.WriteFileFrom("/out/new/result", nil, "/in/f"))
		})
		if got := c.readersOf("/out/new/result"); got != tt.readers {
			t.Errorf("%s: %q can read the result, want %q", tt.name, got, tt.readers)
		}
	}
}

// Bob has a passage through the team's folder to /team/in, which he shares with the team.
func TestFolderOfResultsIsClosedToGuests(t *testing.T) {
	for _, source := range []string{"/team/in/f", "/public"} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFile("/public", ada, ada, 0o644)
			w.MakeFolder("/team", ada, ada, 0o750)
			w.MakeFolder("/team/in", ada, ada, 0o750)
			w.MakeFile("/team/in/f", ada, ada, 0o640)
			must(t, w.SetXattr("/team", acl.Access, testcluster.ACLOf(1, 5, 5, 0)))
			must(t, w.SetXattr("/team", acl.Default, acl.FromMode(0o750).Bytes()))
			for _, p := range []string{"/team/in", "/team/in/f"} {
				must(t, w.SetXattr(p, acl.Access, testcluster.ACLOf(7, 5, 7, 0)))
			}
			must(t, w.WriteFileFrom("/team/out/f", nil, source))
			must(t, w.Inherit("/team/out", source))
		})
		if got := c.readersOf("/team/out/f"); got != "ada friend" {
			t.Errorf("%q can read the result of %s", got, source)
		}
	}
}

// Bob sets the default ACL between the call's check and its commit.
func TestDefaultACLSetDuringTheCall(t *testing.T) {
	for name, write := range map[string]func(w testcluster.World) error{
		"the source is named first": func(w testcluster.World) error { return w.WriteFileFrom("/out/result", nil, "/in/f") },
		"the source is named last": func(w testcluster.World) error {
			return errors.Join(w.WriteFile("/out/result", nil), w.Inherit("/out/result", "/in/f"))
		},
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/in", ada, ada, 0o755)
			w.MakeFile("/in/f", ada, ada, 0o640)
			w.MakeFolder("/out", bob, bob, 0o755)
		})
		call, h := c.WorldOf(fs.Cred{})
		must(t, write(call))
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			must(t, w.SetXattr("/out", acl.Default, testcluster.ACLOf(4, 4, 4, 4)))
		})
		_, err := c.Meta.Propose(t.Context(), h.Tx(), fs.Committed)
		must(t, err)
		after, _ := c.WorldOf(fs.Cred{})
		value, err := after.GetXattr("/out/result", acl.Access)
		if !errors.Is(err, wake.ErrNoXattr) || after.Describe("/out/result") != "1001:1001 640 " {
			t.Errorf("%s: the result is %s, with the ACL %x, %v", name, after.Describe("/out/result"), value, err)
		}
	}
}

// makeTeamFolder makes a folder of root's that is closed to all but the staff, as the console does.
func makeTeamFolder(w testcluster.World, name string) {
	list := acl.FromMode(0o700).With(acl.Entry{Tag: acl.NamedGroup, ID: staff, Perm: 7}).Bytes()
	must(w.T, errors.Join(w.MkdirAll(name), w.SetXattr(name, acl.Access, list), w.SetXattr(name, acl.Default, list)))
}

func TestOwnerOfResult(t *testing.T) {
	for name, tt := range map[string]struct {
		account *fs.Cred
		owner   uint32
	}{
		"a member":        {&fs.Cred{UID: ada, GID: ada, Groups: []uint32{staff}}, ada},
		"a former member": {&fs.Cred{UID: ada, GID: ada}, 0},
		"no account":      {nil, 0},
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, h *host.Host) {
			h.Account = func(uint32) (*fs.Cred, error) { return tt.account, nil }
			makeTeamFolder(w, "/team")
			w.MakeFile("/team/f", ada, ada, 0o660)
			must(t, w.WriteFileFrom("/out/r", nil, "/team/f"))
			if info, err := w.Stat("/out/r"); err != nil || info.UID() != tt.owner {
				t.Errorf("%s: the result belongs to %d, want %d; %v", name, info.UID(), tt.owner, err)
			}
		})
		if got := strings.TrimPrefix(c.readersOf("/out/r"), "ada "); got != "clerk" {
			t.Errorf("%s: %q can read the result", name, got)
		}
	}
}

func TestUserKeepsResults(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		makeTeamFolder(w, "/team")
		w.MakeFile("/team/f", ada, ada, 0o660)
		w.MakeFile("/public", ada, ada, 0o644)
		w.MakeFolder("/out", 0, 0, 0o777)
	})
	w, h := c.WorldOf(fs.Cred{UID: bob, GID: bob, Groups: []uint32{staff}})
	must(t, errors.Join(w.WriteFileFrom("/out/r", nil, "/team/f"), w.WriteFileFrom("/out/public", nil, "/public")))
	if got := w.Describe("/out/public"); got != "1002:1002 644 " {
		t.Errorf("the result of a public file is %s", got)
	}
	_, err := c.Meta.Propose(t.Context(), h.Tx(), fs.Committed)
	must(t, err)
	if got := c.readersOf("/out/r"); got != "bob clerk" {
		t.Errorf("%q can read the result", got)
	}
}

func TestWhoCanDeleteFoldersOfResults(t *testing.T) {
	for name, tt := range map[string]struct {
		make          func(w testcluster.World)
		result, plain string
	}{
		"a home":          {func(w testcluster.World) { w.MakeFolder("/d", ada, ada, 0o755) }, "ada", ""},
		"a team's by ACL": {func(w testcluster.World) { makeTeamFolder(w, "/d") }, "clerk", "clerk"},
		"a group's":       {func(w testcluster.World) { w.MakeFolder("/d", 0, staff, 0o770) }, "clerk", ""},
		"everybody's":     {func(w testcluster.World) { w.MakeFolder("/d", 0, 0, 0o777) }, everybody, ""},
		"a sticky one":    {func(w testcluster.World) { w.MakeFolder("/d", 0, 0, 0o777|iofs.ModeSticky) }, "", ""},
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			tt.make(w)
			w.MakeFile("/f", 0, 0, 0o644)
			must(t, errors.Join(w.WriteFileFrom("/d/result/a/r", nil, "/f"), w.WriteFile("/d/plain/a/r", nil)))
		})
		for dir, want := range map[string]string{"/d/result": tt.result, "/d/plain": tt.plain} {
			if got := c.whoCan(func(w testcluster.World) error { return w.RemoveAll(dir) }); got != want {
				t.Errorf("%s: %q can delete %s, want %q", name, got, dir, want)
			}
		}
	}
}

// Two long calls in a closed folder both make the folder for their results, and more files arrive.
func TestCallsInClosedFolderDoNotConflict(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		makeTeamFolder(w, "/team")
		w.MakeFile("/team/f", ada, ada, 0o660)
		w.MakeFolder("/out", bob, staff, 0o755)
	})
	call, h := c.WorldOf(fs.Cred{})
	must(t, call.WriteFileFrom("/out/new/a", nil, "/team/f"))
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFile("/team/g", ada, ada, 0o660)
		must(t, w.WriteFileFrom("/out/new/b", nil, "/team/g"))
	})
	tx := h.Rebase(t.Context(), c.Meta, h.Tx())
	if tx == nil {
		t.Fatal("the call would be repeated")
	}
	_, err := c.Meta.Propose(t.Context(), tx, fs.Committed)
	must(t, err)
	if a, b := c.readersOf("/out/new/a"), c.readersOf("/out/new/b"); a != "clerk" || b != a {
		t.Errorf("the readers are %q and %q", a, b)
	}
}
