package dispatch

import (
	"errors"
	iofs "io/fs"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const ada, bob, staff = testcluster.Ada, testcluster.Bob, testcluster.Staff

// inBoth runs a test on a node's Host, which trigger test uses too, and on waketest's.
func inBoth(t *testing.T, name string, test func(t *testing.T, w testcluster.World)) {
	t.Run(name+"/node", func(t *testing.T) {
		w, _ := newCluster(t).WorldOf(fs.Cred{})
		test(t, w)
	})
	t.Run(name+"/waketest", func(t *testing.T) {
		w := waketest.New(t, nil)
		test(t, testcluster.World{Context: w.Context, T: t, Lchown: w.Host.Lchown})
	})
}

// A link with the mark of a confined machine is not followed, even if it has been given to root.
func TestScopedLinkIsNeverFollowed(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) { w.Homes() })
	for name, target := range map[string]string{"existing": "/ada/own", "dangling": "/ada/new"} {
		ino, _, err := c.Meta.Alloc(t.Context())
		must(t, err)
		link := &fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeSymlink, Target: target, Rdev: fs.ScopedLink}
		_, err = c.Meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{link}}, fs.Committed)
		must(t, err)

		w, _ := c.WorldOf(fs.Cred{})
		if err := w.WriteFile("/"+name, nil); !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("writing through the link %s: %v", name, err)
		}
	}
}

func TestWhichLinksAreFollowed(t *testing.T) {
	inBoth(t, "", func(t *testing.T, w testcluster.World) {
		w.Homes()
		w.SymlinkOf("/private/key", "/ada/roots", 0)
		must(t, w.Symlink("/private/key", "/ada/functions"))
		w.SymlinkOf("own", "/ada/to-own", ada)
		w.SymlinkOf("../ada", "/ada/home", ada)
		w.SymlinkOf("gone", "/ada/dangling", ada)
		w.SymlinkOf("loop", "/ada/loop", ada)
		w.SymlinkOf("own", "/ada/bobs", bob)
		w.SymlinkOf("../private/key", "/ada/key", ada)
		w.SymlinkOf("/private", "/ada/folder", ada)
		w.SymlinkOf("/private/gone", "/ada/guess", ada)
		w.SymlinkOf("/private/key/x", "/ada/guess-type", ada)
		w.SymlinkOf("/private/../ada/own", "/ada/detour", ada)
		w.SymlinkOf("roots", "/ada/by-roots", ada)
		w.SymlinkOf("/ada/key", "/ada/roots-by-hers", 0)
		for name, want := range map[string]error{
			"roots": nil, "functions": nil, "to-own": nil, "home/own": nil, "home/to-own": nil,
			"dangling": iofs.ErrNotExist, "loop": wake.ErrLoop,
			"bobs": iofs.ErrPermission, "key": iofs.ErrPermission, "folder/key": iofs.ErrPermission,
			"home/key": iofs.ErrPermission, "guess": iofs.ErrPermission, "guess-type": iofs.ErrPermission,
			"detour": iofs.ErrPermission, "by-roots": iofs.ErrPermission, "roots-by-hers": iofs.ErrPermission,
		} {
			if _, err := w.ReadFile("/ada/" + name); !errors.Is(err, want) {
				t.Errorf("reading %s: %v, want %v", name, err, want)
			}
		}
		must(t, w.WriteFile("/ada/dangling", nil))
		if !w.Exists("/ada/gone") {
			t.Error("a link to a missing file in its owner's folder does not create it")
		}

		for _, name := range []string{"/ada/key", "/ada/folder/key", "/ada/guess"} {
			_, stat := w.Stat(name)
			_, list := w.ListXattr(name)
			_, get := w.GetXattr(name, "user.a")
			_, appending := w.Append(name)
			for op, err := range map[string]error{
				"Stat": stat, "ListXattr": list, "GetXattr": get, "Append": appending,
				"WriteFile": w.WriteFile(name, nil), "Truncate": w.Truncate(name, 0),
				"Chmod": w.Chmod(name, 0o666), "Chown": w.Chown(name, ada, ada),
				"SetXattr": w.SetXattr(name, "user.a", nil), "Inherit": w.Inherit(name, "/ada/own"),
				"source": w.WriteFileFrom("/result", nil, name),
			} {
				if !errors.Is(err, iofs.ErrPermission) {
					t.Errorf("%s of %s: %v", op, name, err)
				}
			}
		}
		_, list := w.ReadDir("/ada/folder")
		_, lstat := w.Lstat("/ada/folder/key")
		for op, err := range map[string]error{
			"ReadDir": list, "Lstat": lstat, "Mkdir": w.MkdirAll("/ada/folder/new"),
			"Remove": w.Remove("/ada/folder/key"), "Symlink": w.Symlink("x", "/ada/folder/new"),
			"Rename from": w.Rename("/ada/folder/key", "/ada/new"), "Rename to": w.Rename("/ada/own", "/ada/folder/key"),
			"Link from": w.Link("/ada/folder/key", "/ada/new"), "Link to": w.Link("/ada/own", "/ada/folder/new"),
			"result": w.WriteFileFrom("/ada/folder/key", nil, "/ada/own"),
		} {
			if !errors.Is(err, iofs.ErrPermission) {
				t.Errorf("%s through a linked folder: %v", op, err)
			}
		}
		if got := w.Describe("/private/key"); got != "0:0 600 /private/key" {
			t.Errorf("root's file is %s", got)
		}
	})
}

func TestResultReplacesItsName(t *testing.T) {
	for name, plant := range map[string]func(w testcluster.World){
		"user's link": func(w testcluster.World) { w.SymlinkOf("/private/key", "/ada/result", ada) },
		"root's link": func(w testcluster.World) { w.SymlinkOf("/private/key", "/ada/result", 0) },
		"hard link":   func(w testcluster.World) { must(w.T, w.Link("/private/key", "/ada/result")) },
	} {
		inBoth(t, name, func(t *testing.T, w testcluster.World) {
			w.Homes()
			for _, write := range []func() error{
				func() error { return w.WriteFileFrom("/ada/result", []byte("/ada/own"), "/ada/own") },
				func() error { _, err := w.Copy("/ada/own", "/ada/result"); return err },
			} {
				plant(w)
				must(t, write())
				if got := w.Describe("/ada/result"); got != "1001:1001 644 /ada/own" {
					t.Errorf("the result is %s", got)
				}
				must(t, w.Remove("/ada/result"))
			}
			plant(w)
			must(t, w.WriteFileFrom("/ada/result", nil, "/ada/result", "/ada/own"))
			if got := w.Describe("/private/key"); got != "0:0 600 /private/key" {
				t.Errorf("root's file is %s", got)
			}
		})
	}
	inBoth(t, "Inherit", func(t *testing.T, w testcluster.World) {
		w.Homes()
		must(t, w.Link("/private/key", "/ada/result"))
		if err := w.Inherit("/ada/result", "/ada/own"); !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("root's file is given away under another name: %v", err)
		}
	})
	inBoth(t, "open file", func(t *testing.T, w testcluster.World) {
		w.Homes()
		w.MakeFile("/ada/result", ada, ada, 0o644)
		inode := func(source string) uint64 {
			must(t, w.WriteFileFrom("/ada/result", nil, source))
			info, err := w.Stat("/ada/result")
			must(t, err)
			return info.Ino()
		}
		public, private := inode("/ada/own"), inode("/private/key")
		if private == public {
			t.Error("a private result was written into a file that others may have open")
		}
		if inode("/private/key") != private {
			t.Error("rewriting a result removed it first, which causes an event")
		}
	})
}

func TestUserFunctionReadsNoHiddenAttributes(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFile("/listed/f", bob, bob, 0o644)
		w.MakeFolder("/listed", 0, 0, 0o744)
		w.MakeFile("/f", 0, 0, 0o644)
		must(t, errors.Join(w.SetXattr("/f", "trusted.a", nil), w.SetXattr("/f", "user.a", nil)))
	})
	w, _ := c.WorldOf(fs.Cred{UID: ada, GID: ada})
	list, err := w.ReadDir("/listed")
	if err != nil || len(list) != 1 || list[0].Size() != 0 || list[0].UID() != 0 {
		t.Errorf("a folder that may be listed but not entered has %v, %v", list, err)
	}
	if names, err := w.ListXattr("/f"); err != nil || !slices.Equal(names, []string{"user.a"}) {
		t.Errorf("extended attributes: %q, %v", names, err)
	}
	if _, err := w.GetXattr("/f", "trusted.a"); !errors.Is(err, wake.ErrNoXattr) {
		t.Errorf("a trusted attribute: %v", err)
	}
}
