package dispatch

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const ada, bob, staff = 1001, 1002, 50

// world is the file system as a function of root sees it.
type world struct {
	*wake.Context
	t      *testing.T
	lchown func(name string, uid, gid uint32) error
}

func (c *cluster) worldOf(owner fs.Cred) (world, *host.Host) {
	h := host.New(c.t.Context(), c.meta, c.d.o.Stripes, c.clock, &fs.Trigger{Name: "test", Owner: owner}, nil, 0)
	return world{wake.NewContext(h, wake.Invocation{Budget: waketest.Budget}), c.t, h.Lchown}, h
}

// asRoot commits what build does.
func (c *cluster) asRoot(build func(w world, h *host.Host)) {
	c.t.Helper()
	w, h := c.worldOf(fs.Cred{})
	build(w, h)
	_, err := c.meta.Propose(c.t.Context(), h.Tx(), fs.Committed)
	must(c.t, err)
}

// inBoth runs a test on a node's Host, which trigger test uses too, and on waketest's.
func inBoth(t *testing.T, name string, test func(t *testing.T, w world)) {
	t.Run(name+"/node", func(t *testing.T) {
		w, _ := newCluster(t).worldOf(fs.Cred{})
		test(t, w)
	})
	t.Run(name+"/waketest", func(t *testing.T) {
		w := waketest.New(t, nil)
		test(t, world{w.Context, t, w.Host.Lchown})
	})
}

func (w world) folder(name string, uid, gid uint32, mode iofs.FileMode) {
	w.t.Helper()
	must(w.t, errors.Join(w.MkdirAll(name), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

// file makes a file that contains its name.
func (w world) file(name string, uid, gid uint32, mode iofs.FileMode) {
	w.t.Helper()
	must(w.t, errors.Join(w.WriteFile(name, []byte(name)), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

func (w world) symlink(target, name string, uid uint32) {
	w.t.Helper()
	must(w.t, errors.Join(w.Symlink(target, name), w.lchown(name, uid, uid)))
}

// describe returns "uid:gid mode content".
func (w world) describe(name string) string {
	w.t.Helper()
	info, err := w.Lstat(name)
	must(w.t, err)
	data, err := w.ReadFile(name)
	must(w.t, err)
	return fmt.Sprintf("%d:%d %o %s", info.UID(), info.GID(), info.Mode(), data)
}

func (w world) homes() {
	w.folder("/private", 0, 0, 0o700)
	w.file("/private/key", 0, 0, 0o600)
	w.folder("/ada", ada, ada, 0o755)
	w.file("/ada/own", ada, ada, 0o644)
}

// A link with the mark of a confined machine is not followed, even if it has been given to root.
func TestScopedLinkIsNeverFollowed(t *testing.T) {
	c := newCluster(t)
	c.asRoot(func(w world, _ *host.Host) { w.homes() })
	for name, target := range map[string]string{"existing": "/ada/own", "dangling": "/ada/new"} {
		ino, _, err := c.meta.Alloc(t.Context())
		must(t, err)
		link := &fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeSymlink, Target: target, Rdev: fs.ScopedLink}
		_, err = c.meta.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{link}}, fs.Committed)
		must(t, err)

		w, _ := c.worldOf(fs.Cred{})
		if err := w.WriteFile("/"+name, nil); !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("writing through the link %s: %v", name, err)
		}
	}
}

func TestWhichLinksAreFollowed(t *testing.T) {
	inBoth(t, "", func(t *testing.T, w world) {
		w.homes()
		w.symlink("/private/key", "/ada/roots", 0)
		must(t, w.Symlink("/private/key", "/ada/functions"))
		w.symlink("own", "/ada/to-own", ada)
		w.symlink("../ada", "/ada/home", ada)
		w.symlink("gone", "/ada/dangling", ada)
		w.symlink("loop", "/ada/loop", ada)
		w.symlink("own", "/ada/bobs", bob)
		w.symlink("../private/key", "/ada/key", ada)
		w.symlink("/private", "/ada/folder", ada)
		w.symlink("/private/gone", "/ada/guess", ada)
		w.symlink("/private/key/x", "/ada/guess-type", ada)
		w.symlink("/private/../ada/own", "/ada/detour", ada)
		w.symlink("roots", "/ada/by-roots", ada)
		w.symlink("/ada/key", "/ada/roots-by-hers", 0)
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
		if got := w.describe("/private/key"); got != "0:0 600 /private/key" {
			t.Errorf("root's file is %s", got)
		}
	})
}

func TestResultReplacesItsName(t *testing.T) {
	for name, plant := range map[string]func(w world){
		"user's link": func(w world) { w.symlink("/private/key", "/ada/result", ada) },
		"root's link": func(w world) { w.symlink("/private/key", "/ada/result", 0) },
		"hard link":   func(w world) { must(w.t, w.Link("/private/key", "/ada/result")) },
	} {
		inBoth(t, name, func(t *testing.T, w world) {
			w.homes()
			for _, write := range []func() error{
				func() error { return w.WriteFileFrom("/ada/result", []byte("/ada/own"), "/ada/own") },
				func() error { _, err := w.Copy("/ada/own", "/ada/result"); return err },
			} {
				plant(w)
				must(t, write())
				if got := w.describe("/ada/result"); got != "1001:1001 644 /ada/own" {
					t.Errorf("the result is %s", got)
				}
				must(t, w.Remove("/ada/result"))
			}
			plant(w)
			must(t, w.WriteFileFrom("/ada/result", nil, "/ada/result", "/ada/own"))
			if got := w.describe("/private/key"); got != "0:0 600 /private/key" {
				t.Errorf("root's file is %s", got)
			}
		})
	}
	inBoth(t, "Inherit", func(t *testing.T, w world) {
		w.homes()
		must(t, w.Link("/private/key", "/ada/result"))
		if err := w.Inherit("/ada/result", "/ada/own"); !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("root's file is given away under another name: %v", err)
		}
	})
	inBoth(t, "open file", func(t *testing.T, w world) {
		w.homes()
		w.file("/ada/result", ada, ada, 0o644)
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
	c.asRoot(func(w world, _ *host.Host) {
		w.file("/listed/f", bob, bob, 0o644)
		w.folder("/listed", 0, 0, 0o744)
		w.file("/f", 0, 0, 0o644)
		must(t, errors.Join(w.SetXattr("/f", "trusted.a", nil), w.SetXattr("/f", "user.a", nil)))
	})
	w, _ := c.worldOf(fs.Cred{UID: ada, GID: ada})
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
