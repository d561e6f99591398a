package install

import (
	"context"
	"fmt"
	"maps"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/script"
)

// world is a file system with a folder of functions that all may write, and without a deployer.
type world struct {
	t     *testing.T
	files *client.Client
	in    Installer
	live  *fs.Trigger // the function that was saved last
}

var (
	root = fs.Cred{}
	ada  = fs.Cred{UID: 1001, GID: 1001}
	bob  = fs.Cred{UID: 1002, GID: 1002}
)

func newWorld(t *testing.T) *world {
	clock := func() int64 { return time.Now().UnixNano() }
	n, err := meta.Memory(meta.Options{Clock: clock})
	must(t, err)
	t.Cleanup(func() { _ = n.Close() })
	m, err := n.OpenSession(t.Context(), "test")
	must(t, err)
	stripes := client.NewStripes(m, nil, 1)
	w := &world{t: t, files: client.New(client.Options{Meta: m, Stripes: stripes, Clock: clock})}
	w.in = Installer{Meta: m, Stripes: stripes, Clock: clock, Check: func(context.Context, *script.Program) (_, _ error) { return }}
	w.make(root, "/triggers", fs.ModeDir|0o1777, "")
	return w
}

func (w *world) make(who fs.Cred, p string, mode uint32, target string) {
	w.t.Helper()
	dir, name, err := w.files.Parent(w.t.Context(), p)
	must(w.t, err)
	_, err = w.files.Make(w.t.Context(), &who, &fs.Create{Parent: dir.Ino, Name: name, Mode: mode, Target: target})
	must(w.t, err)
}

func (w *world) write(who fs.Cred, p, text string) {
	w.t.Helper()
	must(w.t, w.files.WriteFile(w.t.Context(), &who, p, []byte(text), 0o644))
}

// run carries out a request, and registers the result as the deployer would.
func (w *world) run(q funcapi.InstallRequest) error {
	if q.Name == "" {
		q.Name = "f"
	}
	p, err := w.in.Run(w.t.Context(), &q, w.live)
	if err != nil || q.DryRun {
		return err
	}
	main, err := w.files.Resolve(w.t.Context(), absolute(ScriptPath(q.Name)), false)
	must(w.t, err)
	w.live = &fs.Trigger{Name: q.Name, Source: main.Ino, Version: p.Version, Owner: fs.Cred{UID: p.Owner}}
	put := &fs.PutTrigger{Trigger: *w.live, Source: script.Pack(q.Name, p.Files)}
	_, err = w.in.Meta.Propose(w.t.Context(), &fs.Tx{Time: w.in.Clock(), Ops: []fs.Op{put}}, fs.Committed)
	return err
}

// tree lists all below a folder, with owners and modes.
func (w *world) tree(dir string) (list string) {
	a, err := w.files.Resolve(w.t.Context(), dir, false)
	must(w.t, err)
	entries, err := w.files.Meta().ReadDir(w.t.Context(), a.Ino, "", 100)
	must(w.t, err)
	for _, e := range entries {
		list += fmt.Sprintf("%s:%d:%o ", e.Name, e.Attr.UID, e.Attr.Mode&fs.ModePerm)
		if e.Attr.IsDir() {
			list += "[" + w.tree(path.Join(dir, e.Name)) + "] "
		}
	}
	return strings.TrimSpace(list)
}

func (w *world) expect(want string) {
	w.t.Helper()
	if got := w.tree(fs.ScriptDir); got != want {
		w.t.Fatalf("the folder has\n%s, want\n%s", got, want)
	}
}

func (w *world) read(p string) string {
	a, err := w.files.Resolve(w.t.Context(), p, false)
	must(w.t, err)
	w.files.Changed(fs.Change{Ino: a.Ino, Data: true})
	text, err := w.files.ReadFile(w.t.Context(), a.Ino, script.MaxSource)
	must(w.t, err)
	return string(text)
}

// refused makes a request that must fail, and leave all as it was.
func (w *world) refused(q funcapi.InstallRequest, why string) {
	w.t.Helper()
	before := w.tree("/")
	if err := w.run(q); err == nil || !strings.Contains(err.Error(), why) {
		w.t.Fatalf("the error is %v, want %q", err, why)
	}
	if after := w.tree("/"); after != before {
		w.t.Fatalf("a refused request has changed\n%s to\n%s", before, after)
	}
}

func withData(data map[string]string) map[string]string {
	files := version("", "//wake:files data/**")
	maps.Copy(files, data)
	return files
}

func TestLifeOfAnInstallation(t *testing.T) {
	w := newWorld(t)
	large := strings.Repeat("0123456789", 50_000)
	first := funcapi.InstallRequest{Action: funcapi.Install, Files: withData(map[string]string{"data/old/a": large}), Owner: &ada, DryRun: true}
	must(t, w.run(first))
	w.expect("")
	first.DryRun = false
	must(t, w.run(first))
	w.expect("f:1001:755 [data:1001:755 [old:1001:755 [a:1001:644]] f.go:1001:644 f.lock:0:644]")
	if w.read("/triggers/f/data/old/a") != large {
		t.Error("a large file differs")
	}

	_, err := w.files.SetAttr(t.Context(), &root, &fs.SetAttr{Ino: w.live.Source, Set: fs.SetMode, Mode: 0o600})
	must(t, err)
	w.write(ada, "/triggers/f/NOTES", "")
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/private"}}))
	next := funcapi.InstallRequest{Action: funcapi.Upgrade, Files: withData(map[string]string{"data/b": ""})}
	must(t, w.run(next))
	w.expect("f:1001:755 [NOTES:1001:644 data:1001:755 [b:1001:600] f.go:1001:600 f.lock:0:644 f.params:1001:600]")

	next.Owner = &bob
	w.refused(next, "--allow-wider")
	next.AllowWider = true
	must(t, w.run(next))
	w.expect("f:1002:755 [NOTES:1001:644 data:1002:755 [b:1002:600] f.go:1002:600 f.lock:0:644 f.params:1002:600]")
}

func TestPlantedNamesAreNotUsed(t *testing.T) {
	w := newWorld(t)
	w.make(root, "/etc", fs.ModeDir|0o755, "")
	w.write(root, "/etc/passwd", "root")
	w.make(bob, "/triggers/link", fs.ModeSymlink|0o777, "/etc")
	w.make(bob, "/triggers/bobs", fs.ModeDir|0o777, "")
	named := func(name string, force bool, owner *fs.Cred) funcapi.InstallRequest {
		files, err := Rename(version(""), "f", name)
		must(t, err)
		return funcapi.InstallRequest{Action: funcapi.Apply, Name: name, Files: files, Force: force, Owner: owner}
	}
	w.refused(named("link", false, nil), "/triggers/link exists")
	w.refused(named("link", true, nil), "is a link")
	w.refused(named("link.f", true, nil), "is a link")
	w.refused(named("bobs", false, nil), "/triggers/bobs exists")
	w.refused(named("bobs.f", false, &root), "user 1002 owns /triggers/bobs")

	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Owner: &bob}))
	w.make(bob, "/triggers/f/data", fs.ModeSymlink|0o777, "/etc")
	upgrade := funcapi.InstallRequest{Action: funcapi.Upgrade, Files: withData(map[string]string{"data/passwd": "bob"}), Force: true}
	w.refused(upgrade, "is a link")

	dir, _, err := w.files.Parent(t.Context(), "/triggers/f/data")
	must(t, err)
	_, err = w.files.Unlink(t.Context(), &bob, dir.Ino, "data", false)
	must(t, err)
	w.make(bob, "/triggers/f/data", fs.ModeDir|0o755, "")
	w.make(bob, "/triggers/f/data/passwd", fs.ModeSymlink|0o777, "/etc/passwd")
	must(t, w.run(upgrade))
	if w.read("/etc/passwd") != "root" || w.read("/triggers/f/data/passwd") != "bob" {
		t.Error("a file was written through a link")
	}
}

func TestUnreviewedFileDoesNotJoin(t *testing.T) {
	w := newWorld(t)
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version("")}))
	w.make(root, "/triggers/f/data", fs.ModeDir|0o755, "")
	w.write(root, "/triggers/f/data/mine", "")
	w.refused(funcapi.InstallRequest{Action: funcapi.Upgrade, Files: withData(map[string]string{"data/mine": "theirs"})}, "no part of the function")
	w.refused(funcapi.InstallRequest{Action: funcapi.Upgrade, Files: withData(map[string]string{"data/a": ""})}, "would become part of it")
}

func TestUsersInstallWithTheirRights(t *testing.T) {
	w := newWorld(t)
	w.make(root, "/triggers/closed", fs.ModeDir|0o755, "")
	w.in.Cred = ada
	files, err := Rename(version(""), "f", "closed.f")
	must(t, err)
	w.refused(funcapi.InstallRequest{Action: funcapi.Install, Name: "closed.f", Files: files}, "/triggers/closed/f")
	w.refused(funcapi.InstallRequest{Action: funcapi.Install, Files: version(""), Owner: &root}, "only root")
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Apply, Files: version(""), Lock: funcapi.Lock{Source: "/root/private", Label: "ci"}}))
	w.expect("closed:0:755 [] f:1001:755 [f.go:1001:644 f.lock:1001:644]")

	w.in.Cred = bob
	w.refused(funcapi.InstallRequest{Action: funcapi.Set, Values: map[string]string{"In": "/b"}}, "another user")
	w.in.Cred = root
	if o, err := w.in.Origin(t.Context(), w.live, nil); err != nil || o.Trusted || o.Label != "" {
		t.Errorf("root takes a user's lock for %+v, %v", o, err)
	}
}

// TestConcurrentEditIsKept edits the function between the reads of a request and its commit.
func TestConcurrentEditIsKept(t *testing.T) {
	w := newWorld(t)
	must(t, w.run(funcapi.InstallRequest{Action: funcapi.Install, Files: version("")}))
	for _, p := range []string{"/triggers/f/f.params", "/triggers/f/f.go"} {
		edit := "In: /edited\n"
		if path.Ext(p) == ".go" {
			edit = w.read(p) + "// edited\n"
		}
		w.in.Check = func(context.Context, *script.Program) (_, _ error) {
			if edit != "" {
				w.write(root, p, edit)
			}
			edit = ""
			return
		}
		want := edit
		err := w.run(funcapi.InstallRequest{Action: funcapi.Upgrade, Files: version("", wordParam)})
		if got := w.read(p); got != want {
			t.Errorf("%s has lost an edit, and has %q; the error is %v", p, got, err)
		}
	}
}
