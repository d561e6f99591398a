package dispatch

import (
	"errors"
	iofs "io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

func errOf[T any](_ T, err error) error { return err }

// waysToRead and waysToChange use the existing file at p, which has the attribute user.a.
var (
	waysToRead = map[string]func(w testcluster.World, p string) error{
		"read":      func(w testcluster.World, p string) error { return errOf(w.ReadFile(p)) },
		"stat":      func(w testcluster.World, p string) error { return errOf(w.Stat(p)) },
		"getxattr":  func(w testcluster.World, p string) error { return errOf(w.GetXattr(p, "user.a")) },
		"listxattr": func(w testcluster.World, p string) error { return errOf(w.ListXattr(p)) },
		"list":      func(w testcluster.World, p string) error { return errOf(w.ReadDir(strings.TrimSuffix(p, "/f"))) },
		"copy":      func(w testcluster.World, p string) error { return errOf(w.Copy(p, "/out/copy")) },
	}
	waysToChange = map[string]func(w testcluster.World, p string) error{
		"write":       func(w testcluster.World, p string) error { return w.WriteFile(p, nil) },
		"append":      func(w testcluster.World, p string) error { return errOf(w.Append(p)) },
		"truncate":    func(w testcluster.World, p string) error { return w.Truncate(p, 0) },
		"create":      func(w testcluster.World, p string) error { return w.WriteFile(p+"2", nil) },
		"create deep": func(w testcluster.World, p string) error { return w.WriteFile(p+"2/a/b", nil) },
		"mkdir":       func(w testcluster.World, p string) error { return w.Mkdir(p + "2") },
		"symlink":     func(w testcluster.World, p string) error { return w.Symlink("f", p+"2") },
		"remove":      func(w testcluster.World, p string) error { return w.Remove(p) },
		"move away":   func(w testcluster.World, p string) error { return w.Rename(p, "/out/moved") },
		"move over":   func(w testcluster.World, p string) error { return w.Rename("/out/other", p) },
		"link away":   func(w testcluster.World, p string) error { return w.Link(p, "/out/linked") },
		"link there":  func(w testcluster.World, p string) error { return w.Link("/out/other", p+"2") },
		"chmod":       func(w testcluster.World, p string) error { return w.Chmod(p, 0o600) },
		"chown":       func(w testcluster.World, p string) error { return w.Chown(p, ada, ada) },
		"lchown":      func(w testcluster.World, p string) error { return w.Lchown(p, ada, ada) },
		"setxattr":    func(w testcluster.World, p string) error { return w.SetXattr(p, "user.b", nil) },
		"removexattr": func(w testcluster.World, p string) error { return w.RemoveXattr(p, "user.a") },
		"through a new link": func(w testcluster.World, p string) error {
			must(w.T, w.Symlink(p+"2", "/out/dangling"))
			return w.WriteFile("/out/dangling", nil)
		},
	}
)

func (c *cluster) confined(read, write string) (testcluster.World, *host.Host) {
	w, h := c.WorldOf(fs.Cred{})
	h.Confine(&script.Spec{Read: strings.Fields(read), Write: strings.Fields(write)})
	return w, h
}

func TestConfinement(t *testing.T) {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		for _, p := range []string{"/a/in/f", "/a/inner/f", "/a/f", "/out/f", "/out/other", "/secret/f"} {
			must(t, errors.Join(w.WriteFile(p, []byte(p)), w.SetXattr(p, "user.a", nil)))
		}
		for link, target := range map[string]string{
			"/out/secret": "../secret", "/out/in": "/a/in", "/a/in/out": "/out", "/out/detour": "../secret/../out",
			"/out/probe": "../missing/../out",
		} {
			must(t, w.Symlink(target, link))
		}
	})
	for p, rights := range map[string]string{
		"/out/f": "rw", "/a/in/out/f": "rw", "/a/in/f": "r", "/out/in/f": "r",
		"/a/f": "", "/a/inner/f": "", "/secret/f": "", "/missing/f": "", "/out/secret/f": "", "/out/detour/f": "",
		"/out/probe/f": "",
	} {
		for right, uses := range map[string]map[string]func(testcluster.World, string) error{"r": waysToRead, "w": waysToChange} {
			for name, use := range uses {
				w, h := c.confined("/a/in", "/out")
				err := use(w, p)
				if strings.Contains(rights, right) {
					if err != nil {
						t.Errorf("%s %s: %v", name, p, err)
					}
				} else if !errors.Is(err, iofs.ErrPermission) || !strings.Contains(h.Refusal().Error(), "//wake:allow") {
					t.Errorf("%s %s: %v, explained as %v", name, p, err, h.Refusal())
				}
			}
		}
	}

	w, _ := c.confined("", "/new/deep/out")
	must(t, w.WriteFile("/new/deep/out/f", nil))
	for _, err := range []error{w.Chmod("/new", 0o777), w.Rename("/new/deep", "/new/deep/out/x"), errOf(w.ReadDir("/new"))} {
		if !errors.Is(err, iofs.ErrPermission) {
			t.Errorf("a folder on the way: %v", err)
		}
	}
}

func TestConfinedFunctionReadsItsPrograms(t *testing.T) {
	c := newCluster(t)
	c.Write("/tools/convert", "")
	c.Write("/home/key", "")
	w, h := c.WorldOf(fs.Cred{})
	h.Confine(&script.Spec{Write: []string{"/out"}, Run: []string{"/tools/convert", "/home"}})
	must(t, errOf(w.ReadFile("/tools/convert")))
	for _, err := range []error{w.WriteFile("/tools/convert", nil), errOf(w.ReadDir("/tools")), errOf(w.ReadFile("/home/key")), errOf(w.ReadDir("/home"))} {
		if !errors.Is(err, iofs.ErrPermission) {
			t.Error(err)
		}
	}
}

func TestConfinedFunctionCannotDeploy(t *testing.T) {
	for name, setUp := range map[string]func(w testcluster.World) error{
		"missing": func(w testcluster.World) error { return nil },
		"folder":  func(w testcluster.World) error { return w.Mkdir(fs.ScriptDir) },
		"links": func(w testcluster.World) error {
			return errors.Join(w.MkdirAll("/srv/v1/code"), w.Symlink("v1", "/srv/now"), w.Symlink("/srv/now/code", fs.ScriptDir))
		},
		"dangling link": func(w testcluster.World) error { return w.Symlink("/srv/now/code", fs.ScriptDir) },
	} {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			must(t, errors.Join(w.WriteFile("/mine/code/f.go", nil), setUp(w)))
		})
		attempts := []func(w testcluster.World) error{
			func(w testcluster.World) error { return w.WriteFile(fs.ScriptDir+"/f.go", nil) },
			func(w testcluster.World) error { return w.Rename("/mine/code", fs.ScriptDir) },
			func(w testcluster.World) error { return w.Chown("/", ada, ada) },
		}
		if strings.Contains(name, "link") {
			attempts = append(attempts,
				func(w testcluster.World) error { return w.WriteFile("/srv/now/code/f.go", nil) },
				func(w testcluster.World) error { return w.Rename("/mine", "/srv") },
			)
		}
		if name == "links" {
			attempts = append(attempts,
				func(w testcluster.World) error { return w.Remove("/srv/now") },
				func(w testcluster.World) error { return w.Rename("/srv/v1", "/old") },
			)
		}
		for i, attempt := range attempts {
			w, _ := c.confined("", "/")
			must(t, w.WriteFile("/elsewhere/f", nil))
			if err := attempt(w); !errors.Is(err, iofs.ErrPermission) {
				t.Errorf("%s, attempt %d: %v", name, i, err)
			}
		}
	}
}

func TestOwnFilesAreReadOnly(t *testing.T) {
	c := newCluster(t)
	c.Write("/out/other", "")
	w, h := c.confined("", "/out")
	h.ServeFiles(map[string]string{"t/f": "text", "t/u/g": "", "z": ""})
	p := w.File("../t/f")
	for name, read := range waysToRead {
		if err := read(w, p); err != nil && !errors.Is(err, wake.ErrNoXattr) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if text, err := w.ReadFile("/out/copy"); err != nil || string(text) != "text" {
		t.Errorf("the copy has %q, %v", text, err)
	}
	var names []string
	must(t, w.Walk(wake.FilesDir, func(name string, _ wake.FileInfo) error {
		names = append(names, strings.TrimPrefix(name, wake.FilesDir))
		return nil
	}))
	if got := strings.TrimSpace(strings.Join(names, " ")); got != "/t /t/f /t/u /t/u/g /z" {
		t.Errorf("walked %q", got)
	}
	for name, change := range waysToChange {
		if err := change(w, p); !errors.Is(err, wake.ErrReadOnly) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
