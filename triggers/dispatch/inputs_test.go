package dispatch

import (
	"errors"
	iofs "io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// callAs runs a call to its end, and commits the call unless that is refused.
func (c *cluster) callAs(owner fs.Cred, spec *script.Spec, call func(w testcluster.World) error) error {
	c.T.Helper()
	w, h := c.WorldOf(owner)
	h.Declare(spec)
	h.Scope = egress.NewScope(nil, nil, spec, owner.UID, nil, egress.DryRun)
	must(c.T, call(w))
	tx, err := h.Fold(c.T.Context())
	if err == nil {
		_, err = c.Meta.Propose(c.T.Context(), tx, fs.Committed)
	}
	return err
}

// newOffice returns a cluster with files of several audiences.
func newOffice(t *testing.T) *cluster {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFolder("/out", 0, 0, 0o777)
		w.MakeFolder("/closed", ada, ada, 0o750)
		w.MakeFile("/closed/f", ada, ada, 0o644)
		w.MakeFile("/public", ada, ada, 0o644)
		w.MakeFile("/adas", ada, ada, 0o600)
		w.MakeFile("/bobs", bob, bob, 0o600)
		w.MakeFile("/staffs", 0, staff, 0o640)
		w.MakeFile("/state/f/key", 0, 0, 0o600)
	})
	return c
}

func readAll(w testcluster.World, names ...string) (err error) {
	for _, name := range names {
		_, failed := w.ReadFile(name)
		err = errors.Join(err, failed)
	}
	return err
}

// readAndWrite returns a call that reads some files, and writes /out/r.
func readAndWrite(names ...string) func(w testcluster.World) error {
	return func(w testcluster.World) error {
		return errors.Join(readAll(w, names...), w.WriteFile("/out/r", []byte("x")))
	}
}

// readAndAppend is readAndWrite for a call that appends.
func readAndAppend(names ...string) func(w testcluster.World) error {
	return func(w testcluster.World) error {
		f, err := w.Append("/out/r")
		if err != nil {
			return err
		}
		_, err = f.WriteString("x")
		return errors.Join(err, f.Close(), readAll(w, names...))
	}
}

func TestResultWithoutNamedSources(t *testing.T) {
	type call = func(w testcluster.World) error
	then := func(first call, next call) call {
		return func(w testcluster.World) error { return errors.Join(first(w), next(w)) }
	}
	for _, tt := range []struct {
		name    string
		calls   []call
		publish []string
		readers string
	}{
		{"nothing is read", []call{readAndWrite()}, nil, everybody},
		{"a public file", []call{readAndWrite("/public")}, nil, everybody},
		{"a private file", []call{readAndWrite("/public", "/adas")}, nil, "ada"},
		{"a file of a group", []call{readAndWrite("/staffs")}, nil, "clerk"},
		{"a file in a closed folder", []call{readAndWrite("/closed/f")}, nil, "ada friend"},
		{"two private files", []call{readAndWrite("/adas", "/bobs")}, nil, ""},
		{"its own state", []call{readAndWrite("/state/f/key")}, nil, everybody},
		{"the source is read later", []call{readAndAppend("/adas")}, nil, "ada"},
		{"the source is removed", []call{then(readAndWrite("/adas"), func(w testcluster.World) error { return w.Remove("/adas") })}, nil, "ada"},
		{"a chmod", []call{then(readAndWrite("/adas"), func(w testcluster.World) error { return w.Chmod("/out/r", 0o644) })}, nil, "ada"},
		{"it publishes", []call{readAndWrite("/adas")}, []string{"/out"}, everybody},
		{"it publishes elsewhere", []call{readAndWrite("/adas")}, []string{"/outer"}, "ada"},
		{"a table keeps its rows closed", []call{readAndAppend("/adas"), readAndAppend("/public")}, nil, "ada"},
		{"so does a table that is rewritten", []call{readAndWrite("/adas"), readAndWrite("/out/r", "/public")}, nil, "ada"},
		{"new content opens it again", []call{readAndWrite("/adas"), readAndAppend("/bobs"), readAndWrite("/public")}, nil, everybody},
		{"new content has new readers", []call{readAndWrite("/adas"), readAndWrite("/bobs")}, nil, "bob"},
		{"a person has closed it", []call{
			readAndWrite("/closed/f"), func(w testcluster.World) error { return w.Chmod("/out/r", 0o600) }, readAndWrite("/public"),
		}, nil, ""},
		{"another user has prepared it", []call{
			func(w testcluster.World) error { w.MakeFile("/out/r", bob, bob, 0o600); return nil }, readAndWrite("/adas"),
		}, nil, ""},
		{"it is written under another name", []call{func(w testcluster.World) error {
			return errors.Join(readAll(w, "/closed/f"), w.WriteFile("/closed/d/r", nil), w.Remove("/out"), w.Rename("/closed/d", "/out"))
		}}, nil, "ada friend"},
		{"its own private file is no source", []call{func(w testcluster.World) error {
			return errors.Join(w.WriteFile("/tmp", []byte("x")), w.Chmod("/tmp", 0o600), readAndWrite("/tmp")(w))
		}}, nil, everybody},
		{"named sources replace the others", []call{func(w testcluster.World) error {
			return errors.Join(readAll(w, "/bobs"), w.WriteFileFrom("/out/r", nil, "/adas"))
		}}, nil, "ada"},
		{"it publishes a named source", []call{
			func(w testcluster.World) error { return w.WriteFileFrom("/out/r", nil, "/adas") },
		}, []string{"/out"}, everybody},
		{"a move", []call{func(w testcluster.World) error { return w.Rename("/closed/f", "/out/r") }}, nil, "ada friend"},
		{"a link", []call{func(w testcluster.World) error { return w.Link("/closed/f", "/out/r") }}, nil, "ada friend"},
		{"a move of a file with two names", []call{func(w testcluster.World) error {
			return errors.Join(w.Link("/closed/f", "/closed/g"), w.Rename("/closed/f", "/out/r"))
		}}, nil, "ada friend"},
		{"a published move", []call{func(w testcluster.World) error { return w.Rename("/closed/f", "/out/r") }}, []string{"/out"}, everybody},
	} {
		c := newOffice(t)
		for _, call := range tt.calls {
			must(t, c.callAs(fs.Cred{}, &script.Spec{Name: "f", Publish: tt.publish}, call))
		}
		if got := c.readersOf("/out/r"); got != tt.readers {
			t.Errorf("%s: the readers are %q, want %q", tt.name, got, tt.readers)
		}
	}
}

// A descriptor survives a change of permissions, so private content must not get into a file that
// other users may have open.
func TestPrivateContentGetsNewFile(t *testing.T) {
	c, spec := newOffice(t), &script.Spec{Name: "f"}
	inoAfter := func(call func(w testcluster.World) error) uint64 {
		must(t, c.callAs(fs.Cred{}, spec, call))
		w, _ := c.WorldOf(fs.Cred{})
		info, err := w.Stat("/out/r")
		must(t, err)
		return info.Ino()
	}

	public := inoAfter(readAndWrite("/public"))
	if inoAfter(readAndWrite("/public")) != public {
		t.Error("a public result was replaced without need")
	}
	private := inoAfter(func(w testcluster.World) error {
		return errors.Join(w.WriteFile("/out/r", []byte("secret")), w.SetXattr("/out/r", "user.tag", []byte("t")), readAll(w, "/adas"))
	})
	w, _ := c.WorldOf(fs.Cred{})
	tag, err := w.GetXattr("/out/r", "user.tag")
	if got := w.Describe("/out/r"); private == public || !strings.HasSuffix(got, " secret") || string(tag) != "t" {
		t.Errorf("inode %d was %d, and has %q with the attribute %q (%v)", private, public, got, tag, err)
	}
	if inoAfter(readAndWrite("/adas")) != private {
		t.Error("a result for the same readers was replaced without need")
	}
}

// A function of a user can close only her own files.
func TestTableOfAnotherUser(t *testing.T) {
	for _, tt := range []struct {
		folder    iofs.FileMode
		isRefused bool
	}{{0o777, true}, {0o700, false}} {
		c := newOffice(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/out", ada, ada, tt.folder)
			w.MakeFile("/out/r", bob, bob, 0o666)
		})
		err := c.callAs(fs.Cred{UID: ada, GID: ada}, &script.Spec{Name: "f"}, readAndAppend("/adas"))
		if _, isRefused := errors.AsType[*host.UnsafeError](err); isRefused != tt.isRefused || !isRefused && err != nil {
			t.Errorf("in a folder of mode %o: %v", tt.folder, err)
		}
	}
}

func TestMoveOfAnotherUsersFile(t *testing.T) {
	friend := fs.Cred{UID: 1003, GID: 1003, Groups: []uint32{ada}}
	for folder, want := range map[iofs.FileMode]string{0o777: "1003:1001 640 /closed/f", 0o770: "1001:1001 644 /closed/f"} {
		c := newOffice(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/closed", ada, ada, 0o770)
			w.MakeFolder("/out", ada, ada, folder)
		})
		must(t, c.callAs(friend, &script.Spec{Name: "f"}, func(w testcluster.World) error { return w.Rename("/closed/f", "/out/r") }))

		w, _ := c.WorldOf(fs.Cred{})
		got, readers := w.Describe("/out/r"), c.readersOf("/out/r")
		if got != want || readers != "ada friend" || w.Exists("/closed/f") {
			t.Errorf("in a folder of mode %o, the file is %q for %q, want %q", folder, got, readers, want)
		}
	}
}

func TestTeamChangesResults(t *testing.T) {
	c := newOffice(t)
	team := acl.FromMode(0o755).With(acl.Entry{Tag: acl.NamedGroup, Perm: 7, ID: staff})
	c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.SetXattr("/out", acl.Default, team.Bytes())) })

	for source, want := range map[string]string{"/public": "clerk", "/staffs": "clerk", "/bobs": ""} {
		for method, call := range map[string]func(w testcluster.World) error{
			"WriteFile":     readAndWrite(source),
			"WriteFileFrom": func(w testcluster.World) error { return w.WriteFileFrom("/out/r", nil, source) },
		} {
			must(t, c.callAs(fs.Cred{}, &script.Spec{Name: "f"}, call))
			writers := c.whoCan(func(w testcluster.World) error { _, err := w.Append("/out/r"); return err })
			if got := strings.Contains(writers, "clerk"); got != (want != "") {
				t.Errorf("after %s of %s, %q can change the result", method, source, writers)
			}
			c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.Remove("/out/r")) })
		}
	}
}

func TestWhichCallsAddUp(t *testing.T) {
	c := newOffice(t)
	appendTo := func(w testcluster.World, name string) error {
		f, err := w.Append(name)
		if err != nil {
			return err
		}
		_, err = f.WriteString("x")
		return errors.Join(err, f.Close())
	}
	rewrite := func(w testcluster.World, name, by string) error {
		if _, err := w.ReadFile(name); err != nil && !errors.Is(err, iofs.ErrNotExist) {
			return err
		}
		return errors.Join(w.WriteFile(by, nil), w.Rename(by, name))
	}

	for _, tt := range []struct {
		name   string
		call   func(w testcluster.World) error
		addsUp bool
	}{
		{"a conversion", readAndWrite("/adas"), false},
		{"a result is replaced", func(w testcluster.World) error { return w.WriteFile("/public", nil) }, false},
		{"an append", func(w testcluster.World) error { return appendTo(w, "/public") }, true},
		{"the first append", func(w testcluster.World) error { return appendTo(w, "/new") }, true},
		{"a log in its state", func(w testcluster.World) error { return appendTo(w, "/state/f/log") }, false},
		{"rows in its state", func(w testcluster.World) error { return appendTo(w, "/state/f/catalog") }, true},
		{"a ledger in its state", func(w testcluster.World) error {
			return errors.Join(appendTo(w, "/state/f/new"), readAll(w, "/state/f/new"))
		}, true},
		{"a counter in its state", func(w testcluster.World) error { return rewrite(w, "/state/f/key", "/state/f/key") }, true},
		{"a table", func(w testcluster.World) error { return rewrite(w, "/public", "/public") }, true},
		{"the first row", func(w testcluster.World) error { return rewrite(w, "/new", "/new") }, true},
		{"a table is saved by a rename", func(w testcluster.World) error { return rewrite(w, "/public", "/tmp") }, true},
		{"a result in parts", func(w testcluster.World) error { return errors.Join(w.WriteFile("/new", nil), appendTo(w, "/new")) }, false},
		{"a temporary log", func(w testcluster.World) error { return errors.Join(appendTo(w, "/new"), w.Remove("/new")) }, false},
	} {
		w, h := c.WorldOf(fs.Cred{})
		h.Declare(&script.Spec{Name: "f"})
		must(t, tt.call(w))
		if got := h.Effect() == host.AddsUp; got != tt.addsUp {
			t.Errorf("%s adds up: %v", tt.name, got)
		}
	}
}
