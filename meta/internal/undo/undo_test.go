package undo

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// world is a file system with history and the function f, whose clock advances a second per Tx.
type world struct {
	t   *testing.T
	v   *kv.Mem
	m   *state.Machine
	now int64
	ino fs.Ino

	process uint32 // makes the next Txs
	stage   Stage  // its Limit also applies to real undos
}

func newWorld(t *testing.T) *world {
	w := newOldWorld(t)
	w.do(&fs.Upgrade{})
	return w
}

// newOldWorld returns a world in format 4.
func newOldWorld(t *testing.T) *world {
	w := &world{t: t, v: kv.NewMem(), m: state.NewMachine(), ino: fs.RootIno}
	w.must(state.Format(w.v, 1))
	w.do(&fs.Alloc{Inos: 100_000})
	w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "live"}, Source: []byte("x")})
	w.do(&fs.SetHistory{Mode: fs.HistoryOn})
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) try(ops ...fs.Op) (fs.OpResult, error) {
	w.now += int64(time.Second)
	res, _, err := w.m.Apply(w.v, &fs.Tx{Time: w.now, Cred: fs.Cred{Process: w.process}, Ops: ops})
	if err != nil {
		return fs.OpResult{}, err
	}
	return res.Ops[0], nil
}

func (w *world) do(ops ...fs.Op) fs.OpResult {
	w.t.Helper()
	res, err := w.try(ops...)
	w.must(err)
	return res
}

// ops translates one command into operations on the tree in r: "mkdir P", "write P TEXT",
// "empty P", "rm P", "mv P Q", "swap P Q" or "ln P Q".
func (w *world) ops(r kv.Reader, command string) []fs.Op {
	f := strings.Fields(command)
	at := func(p string) fs.Attr {
		a, err := state.Resolve(r, p)
		w.must(unlessMissing(err))
		return a
	}
	file, dir, name := at(f[1]), at(path.Dir(f[1])).Ino, path.Base(f[1])
	switch f[0] {
	case "mkdir":
		w.ino++
		return []fs.Op{&fs.Create{Parent: dir, Name: name, Ino: w.ino, Mode: fs.ModeDir | 0o755}}
	case "write":
		var ops []fs.Op
		if file.Ino == 0 {
			w.ino++
			file.Ino, ops = w.ino, []fs.Op{&fs.Create{Parent: dir, Name: name, Ino: w.ino, Mode: fs.ModeRegular | 0o644}}
		}
		return append(ops, &fs.Commit{Ino: file.Ino, Extents: []fs.Extent{{Len: int64(len(f[2])), Inline: []byte(f[2])}}})
	case "empty":
		return []fs.Op{&fs.SetAttr{Ino: file.Ino, Set: fs.SetSize}}
	case "rm":
		return []fs.Op{&fs.Unlink{Parent: dir, Name: name, Dir: file.IsDir()}}
	case "ln":
		return []fs.Op{&fs.Link{Ino: file.Ino, Parent: at(path.Dir(f[2])).Ino, Name: path.Base(f[2])}}
	}
	return []fs.Op{&fs.Rename{
		Parent: dir, Name: name, NewParent: at(path.Dir(f[2])).Ino, NewName: path.Base(f[2]), Exchange: f[0] == "swap",
	}}
}

// program runs commands, separated by semicolons, each in its own Tx.
func (w *world) program(commands string) {
	w.t.Helper()
	for c := range strings.SplitSeq(commands, ";") {
		w.do(w.ops(w.v, c)...)
	}
}

// call runs commands as one call of a version of f, for the arrival of a file.
func (w *world) call(version, input, commands string) fs.InvocationID {
	w.t.Helper()
	id := fs.InvocationID(w.do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: input}}).ID)
	private, all := kv.NewOverlay(w.v), []fs.Op(nil)
	for c := range strings.SplitSeq(commands, ";") {
		ops := w.ops(private, c)
		_, _, err := w.m.Apply(private, &fs.Tx{Ops: ops})
		w.must(err)
		all = append(all, ops...)
	}
	w.do(append(all, &fs.Ack{ID: id, Version: version})...)
	return id
}

func (w *world) content(ino fs.Ino) (text string) {
	_, extents, err := state.Extents(w.v, ino, 0, fs.MaxSize)
	w.must(err)
	for _, e := range extents {
		text += string(e.Inline)
	}
	return text
}

// tree returns the whole tree, as sorted words such as "/dir/" and "/dir/file=text".
func (w *world) tree() string {
	w.t.Helper()
	var words []string
	var walk func(dir fs.Ino, at string)
	walk = func(dir fs.Ino, at string) {
		list, err := state.ReadDir(w.v, dir, "", 1000)
		w.must(err)
		for _, e := range list {
			if e.Attr.IsDir() {
				words = append(words, at+e.Name+"/")
				walk(e.Attr.Ino, at+e.Name+"/")
			} else {
				words = append(words, at+e.Name+"="+w.content(e.Attr.Ino))
			}
		}
	}
	walk(fs.RootIno, "/")
	return strings.Join(words, " ")
}

// has checks the whole tree.
func (w *world) has(want string) {
	w.t.Helper()
	if got := w.tree(); got != want {
		w.t.Fatalf("the tree is\n%s\nwant\n%s", got, want)
	}
	if problems, err := state.Check(w.v); err != nil || len(problems) > 0 {
		w.t.Fatal(problems, err)
	}
}

func (w *world) frozen() kv.Reader {
	r := kv.NewMem()
	w.must(w.v.Scan([]byte{0}, []byte{0xff}, false, func(k, v []byte) bool {
		r.Set(slices.Clone(k), slices.Clone(v))
		return true
	}))
	return r
}

func (w *world) Propose(op fs.Op, pre ...fs.Pre) (fs.OpResult, error) {
	w.now += int64(time.Second)
	changes := kv.NewOverlay(w.v)
	changes.SetLimit(w.stage.Limit)
	res, _, err := w.m.Run(changes, &fs.Tx{Time: w.now, Cred: fs.Cred{Process: w.process}, Pre: pre, Ops: []fs.Op{op}})
	if err != nil {
		return fs.OpResult{}, err
	}
	changes.Flush(w.v)
	return res.Ops[0], nil
}

func (w *world) Read(f func(kv.Reader) error) error { return f(w.v) }

func (w *world) Stage() *Stage {
	w.stage.Now = w.now
	return &w.stage
}

func (w *world) Record(num fs.TxNum) (state.Hold, error) { return state.GetHold(w.v, num) }

// failing is a world that fails after some Txs.
type failing struct {
	*world
	txs int
}

var errStopped = errors.New("stopped")

func (f *failing) Propose(op fs.Op, pre ...fs.Pre) (fs.OpResult, error) {
	f.txs--
	if f.txs < 0 {
		return fs.OpResult{}, errStopped
	}
	return f.world.Propose(op, pre...)
}

// undo runs a request, after checking that a dry run gives the same outcomes.
func (w *world) undo(q Request) (Progress, []Outcome) {
	w.t.Helper()
	run := func(r kv.Reader, target Target) (p Progress, list []Outcome) {
		p, err := Run(w.t.Context(), r, q, target, func(_ Progress, o *Outcome) error {
			if o != nil {
				list = append(list, *o)
			}
			return nil
		})
		w.must(err)
		return p, list
	}
	r := w.frozen()
	private := w.Stage().rehearse(r)
	defer private.view.close()
	foreseen := fmt.Sprint(run(r, private))
	p, list := run(r, w)
	if got := fmt.Sprint(p, list); got != foreseen {
		w.t.Fatalf("the dry run said\n%s\nbut the run\n%s", foreseen, got)
	}
	return p, list
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n got %+v\nwant %+v", what, got, want)
	}
}

func TestChanges(t *testing.T) {
	for commands, want := range map[string]string{
		"write /n 1; write /a 2; rm /b":   "changed /a, removed /b, created /n",
		"write /tmp 1; mv /tmp /a":        "changed /a",
		"write /tmp 1; rm /tmp; mkdir /d": "created /d",
		"mv /a /x; mv /x /y":              "renamed /a /y",
		"mv /a /b":                        "removed /a, changed /b",
		"swap /a /b":                      "changed /a, changed /b",
		"ln /a /l":                        "created /l",
		"mv /a /x; mv /x /a; write /b 3":  "changed /b",
	} {
		w := newWorld(t)
		w.program("write /a a; write /b b")
		h, err := state.RecordOfCall(w.v, w.call("v1", "/a", commands))
		w.must(err)
		changes, err := Changes(w.v, &h)
		w.must(err)
		var got []string
		for _, c := range changes {
			got = append(got, strings.Join(strings.Fields(c.Kind+" "+c.From+" "+c.Path), " "))
		}
		expect(t, commands, strings.Join(got, ", "), want)
		w.undo(Request{Trigger: "f", Version: "v1"})
		w.has("/a=a /b=b")
	}
}

func TestUndoBelowPath(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /a; mkdir /a/b; mkdir /a/e; write /a/b/f 1; write /a/b/g 2; write /a/old 3; write /ab 4; rm /a/old")
	since := w.now + 1
	w.program("rm /a/b/f; rm /a/b/g; rm /a/b; rm /a/e; rm /a; rm /ab")

	w.undo(Request{Path: "/a/b/f", Since: since})
	w.has("/a/ /a/b/ /a/b/f=1") // only the folders on the way
	p, _ := w.undo(Request{Path: "/a", Since: since})
	expect(t, "progress", p, Progress{Total: 2, Undone: 2, Already: 3})
	w.has("/a/ /a/b/ /a/b/f=1 /a/b/g=2 /a/e/")

	w.undo(Request{Path: "/a", Since: since, Redo: true})
	w.has("")
	w.undo(Request{Path: "/"})
	w.has("/a/ /a/b/ /a/b/f=1 /a/b/g=2 /a/e/ /a/old=3 /ab=4")
}

func TestOverwritesAndCallsAreOptional(t *testing.T) {
	w := newWorld(t)
	w.program("write /a 1; write /b 1; write /c 1; write /new 2; empty /a; write /a 2")
	w.process++
	w.program("mv /new /b")
	w.call("v1", "/a", "rm /c")
	p, _ := w.undo(Request{Path: "/"})
	expect(t, "progress", p, Progress{OtherOverwritten: 2, OtherCalls: 1})
	w.undo(Request{Path: "/", Overwritten: true})
	w.has("/a=1 /b=1 /new=2")
	w.undo(Request{Path: "/", Calls: true})
	w.has("/a=1 /b=1 /c=1 /new=2")
}

func TestOverwriteDoesNotOpenFile(t *testing.T) {
	for name, c := range map[string]struct {
		change fs.SetAttr
		want   string
	}{
		"closed":     {fs.SetAttr{Set: fs.SetMode, Mode: 0o600}, "/a=2"},
		"given away": {fs.SetAttr{Set: fs.SetUID, UID: 7}, "/a=2"},
		"opened":     {fs.SetAttr{Set: fs.SetMode, Mode: 0o666}, "/a=1"},
	} {
		w := newWorld(t)
		w.program("write /a 1; empty /a; write /a 2")
		c.change.Ino = w.ino
		w.do(&c.change)
		p, _ := w.undo(Request{Path: "/", Overwritten: true})
		w.has(c.want)
		expect(t, name+": it is reported", p.Left == 1, c.want == "/a=2")
	}
}

func TestOverwriteOfMovedFile(t *testing.T) {
	for mode, want := range map[uint32]string{0o755: "/a=secret /dir/", 0o700: "/a=redacted /dir/"} {
		w := newWorld(t)
		w.program("mkdir /dir")
		w.do(&fs.SetAttr{Ino: w.ino, Set: fs.SetMode, Mode: mode})
		w.program("write /dir/a secret; empty /dir/a; write /dir/a redacted; mv /dir/a /a")
		w.undo(Request{Path: "/dir", Overwritten: true})
		w.has(want)
	}
}

func TestOverwriteDoesNotReviveSetuid(t *testing.T) {
	w := newWorld(t)
	w.program("write /a 1")
	w.do(&fs.SetAttr{Ino: w.ino, Set: fs.SetMode, Mode: 0o4755})
	w.program("empty /a; write /a 2")
	w.do(&fs.SetAttr{Ino: w.ino, Set: fs.SetMode, Mode: 0o755})
	p, _ := w.undo(Request{Path: "/", Overwritten: true})
	w.has("/a=2")
	expect(t, "it is reported", p.Left, 1)
}

func TestJournalComesBackOnlyWithItsDatabase(t *testing.T) {
	for _, c := range []struct{ program, path, want string }{
		{"rm /db-wal; write /db 2; rm /notes", "/", "/db=2 /notes=1"},
		{"empty /db-wal; write /db 2", "/", "/db=2 /db-wal= /notes=1"},
		{"rm /db-wal; write /db 2; rm /db", "/", "/db=2 /notes=1"},
		{"rm /db-wal; rm /db", "/", "/db=1 /db-wal=1 /notes=1"},
		{"rm /db; rm /db-wal", "/", "/db=1 /db-wal=1 /notes=1"},
		{"rm /db-wal", "/db-wal", "/db=1 /db-wal=1 /notes=1"},
		{"mv /db /other; rm /db-wal", "/", "/notes=1 /other=1"},
	} {
		w := newWorld(t)
		w.program("write /db 1; write /db-wal 1; write /notes 1;" + c.program)
		w.undo(Request{Path: c.path, Overwritten: true})
		w.has(c.want)
	}
}

func TestJournalDeletedByAnotherProcess(t *testing.T) {
	for program, want := range map[string]string{
		"rm /db; rm /db-journal; rm /db-wal": "/db=1 /db-journal=1 /db-wal=1",
		"rm /db-journal; rm /db-wal; rm /db": "/db=1 /db-wal=1",
		"mv /db /diary; rm /db-journal":      "/db-journal=1 /db-wal=1 /diary=1",
	} {
		w := newWorld(t)
		w.program("write /db 1; write /db-wal 1; write /db-journal 1")
		for command := range strings.SplitSeq(program, ";") {
			w.process++
			w.program(command)
		}
		w.undo(Request{Path: "/"})
		w.has(want)
	}
}

func TestConflicts(t *testing.T) {
	w := newWorld(t)
	w.program("write /a 1; write /b 1; write /c 1; write /d 1; write /e 1")
	w.call("v1", "/a", "write /a 2; write /b 2; rm /c; rm /d; write /e 2; write /made 2")
	w.program("write /a 3; write /c 3")
	later := w.call("v2", "/a", "write /e 3; rm /made")
	conflicts := func(o Outcome) string {
		by := map[string]string{}
		for _, c := range o.Conflicts {
			by[c.Path] = fmt.Sprint(c.Path, " ", c.Reason, " ", c.By.Invocation == later)
			if c.Kept != "" {
				a, err := state.ResolveFrom(w.v, fs.PastIno, strings.TrimPrefix(c.Kept, "/"+fs.PastName))
				w.must(err)
				by[c.Path] += " kept " + w.content(a.Ino)
			}
		}
		return strings.Join(slices.Sorted(maps.Values(by)), ", ")
	}

	p, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "progress", p, Progress{Version: "v1", Total: 1, Left: 1})
	expect(t, "conflicts", conflicts(list[0]), "/a changed false kept 1, /e changed true kept 1, /made gone true")
	w.has("/a=3 /b=2 /c=3 /e=3")

	p, list = w.undo(Request{Trigger: "f", Version: "v1", Partial: true})
	expect(t, "progress", p, Progress{Version: "v1", Total: 1, Undone: 1, Partly: 1})
	expect(t, "conflicts", conflicts(list[0]),
		"/a changed false kept 1, /c taken false kept 1, /e changed true kept 1, /made gone true")
	w.has("/a=3 /b=1 /c=3 /d=1 /e=3")

	w.undo(Request{Trigger: "f", Version: "v1", Redo: true})
	w.has("/a=3 /b=2 /c=3 /e=3")

	_, err := Run(t.Context(), w.v, Request{Trigger: "f", Version: "v"}, nil, nil)
	expect(t, "an ambiguous prefix", fs.KindOf(err), fs.KindInvalid)
}

func TestFileOfManyExtents(t *testing.T) {
	w := newWorld(t)
	w.program("write /a x; write /b 1")
	a, err := state.Resolve(w.v, "/a")
	w.must(err)
	const extents = 1200
	for i := range int64(extents) {
		w.do(&fs.Commit{Ino: a.Ino, Extents: []fs.Extent{{Off: 2 * i, Len: 1, Inline: []byte("x")}}})
	}
	w.call("v1", "/a", "empty /a; write /b 2")
	w.program("write /b 3")
	w.undo(Request{Trigger: "f", Version: "v1", Partial: true})
	w.has("/a=" + strings.Repeat("x", extents) + " /b=3")
	w.undo(Request{Trigger: "f", Version: "v1", Redo: true})
	w.has("/a= /b=3")
}

func TestUndoRespectsQuotas(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /q")
	w.do(&fs.SetQuota{Dir: w.ino, MaxBytes: 3})
	w.program("write /q/a 12; rm /q/a; write /q/b 34; rm /q/b")
	p, list := w.undo(Request{Path: "/q"})
	expect(t, "progress", p, Progress{Total: 2, Undone: 1, Left: 1})
	expect(t, "the conflict", list[1].Conflicts[0].Path+" "+list[1].Conflicts[0].Reason, "/q/a refused")
	w.has("/q/ /q/b=34")
}

// TestInterruptedRun stops a run after each of its Txs in turn, and repeats it.
func TestInterruptedRun(t *testing.T) {
	for txs := range 8 {
		w := newWorld(t)
		w.program("write /1 a; write /2 b; write /3 c; write /4 d; write /sum 0")
		for _, name := range []string{"1", "2", "3"} {
			w.call("v1", "/"+name, "write /sum "+name+"; rm /"+name)
		}
		w.call("v1", "/4", "write /sum 4")
		w.program("rm /4")
		q := Request{Trigger: "f", Version: "v1", Again: true}
		_, err := Run(t.Context(), w.frozen(), q, &failing{w, txs}, func(Progress, *Outcome) error { return nil })
		expect(t, "the interruption", err, errStopped)
		w.undo(q)
		w.undo(q)
		w.has("/1=a /2=b /3=c /sum=0")
		waiting, err := state.Waiting(w.v, "f", 0, 100)
		w.must(err)
		var queued string
		for _, inv := range waiting {
			queued += inv.Event.Path + "=" + w.content(inv.Event.Ino)
		}
		expect(t, "the events", queued, "/1=a/2=b/3=c")
	}
}

func TestVersions(t *testing.T) {
	w := newWorld(t)
	w.program("write /draft 1")
	w.do(&fs.Snapshot{Name: "s"})
	w.program("write /draft 2; mv /draft /f")
	w.do(&fs.Snapshot{Name: "same"})
	w.call("v1", "/in", "write /f 3")
	versions := func(limit int) string {
		list, err := Versions(w.v, "/f", limit)
		w.must(err)
		var words []string
		for _, v := range list {
			s := w.content(v.Attr.Ino) + " " + strings.TrimRight(v.Path, "0123456789") + " " + v.Origin.Version + v.Origin.Path
			if v.End != nil {
				s += fmt.Sprintf(" until %s removed=%t", v.End.Trigger, v.End.Removed)
			}
			words = append(words, strings.Join(strings.Fields(s), " "))
		}
		return strings.Join(words, ", ")
	}
	expect(t, "versions", versions(9), "3 /f v1/in, 2 /.past/deleted/f~ until f removed=false, 1 /.past/s/draft")
	w.program("rm /f")
	expect(t, "of a deleted file", versions(1), "3 /.past/deleted/f~ v1/in until removed=true")
}

// A record from a machine whose clock is behind must not hide the ones before it.
func TestSinceLooksBeyondAWrongClock(t *testing.T) {
	const now = 50 * 365 * 24 * time.Hour
	for _, behind := range []time.Duration{2 * time.Hour, now} {
		w := newWorld(t)
		w.now = int64(now)
		w.program("write /a 1; write /b 2")
		since := w.now + 1
		w.program("rm /a")
		w.now -= int64(behind)
		w.program("rm /b")
		w.undo(Request{Path: "/", Since: since})
		w.has("/a=1")
	}
}

// report returns the conflicts of outcomes, as "PATH REASON".
func report(list []Outcome) string {
	var words []string
	for _, o := range list {
		for _, c := range o.Conflicts {
			words = append(words, c.Path+" "+c.Reason)
		}
		for _, path := range o.Narrowed {
			words = append(words, path+" narrowed")
		}
	}
	return strings.Join(words, ", ")
}

func TestFolderMadeAnew(t *testing.T) {
	const commands = "mkdir /a; mkdir /a/b; write /a/b/old 1; rm /a/b/old; rm /a/b; rm /a; mkdir /a; mkdir /a/b; write /a/b/new 2"
	w := newWorld(t)
	w.program(commands)
	_, list := w.undo(Request{Path: "/a/b/old"})
	expect(t, "conflicts", report(list), "")
	w.has("/a/ /a/b/ /a/b/new=2 /a/b/old=1")

	// Other permissions might give the files away.
	for _, op := range []func(fs.Ino) fs.Op{
		func(dir fs.Ino) fs.Op { return &fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o777} },
		func(dir fs.Ino) fs.Op { return &fs.SetAttr{Ino: dir, Set: fs.SetUID, UID: 7} },
		func(dir fs.Ino) fs.Op { return &fs.SetXattr{Ino: dir, Name: "user.k"} },
	} {
		w = newWorld(t)
		w.program(commands)
		a, err := state.Resolve(w.v, "/a")
		w.must(err)
		w.do(op(a.Ino))
		_, list = w.undo(Request{Path: "/a"})
		expect(t, "conflicts", report(list), "/a taken, /a/b gone, /a/b/old gone")
		w.has("/a/ /a/b/ /a/b/new=2")
	}
}

func TestQuotaComesBack(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /q")
	dir := w.ino
	w.do(&fs.SetQuota{Dir: dir, MaxBytes: 3, MaxFiles: 2})
	w.program("write /q/a 12; rm /q/a; rm /q")
	w.do(&fs.Reap{Ino: dir, Max: 1})
	w.undo(Request{Path: "/q"})
	w.has("/q/ /q/a=12")
	quotas, err := state.Quotas(w.v)
	w.must(err)
	expect(t, "quotas", fmt.Sprint(quotas), fmt.Sprint([]state.Quota{{Dir: dir, MaxBytes: 3, MaxFiles: 2, Bytes: 2, Files: 1}}))

	w = newOldWorld(t)
	w.program("mkdir /q")
	w.do(&fs.SetQuota{Dir: w.ino, MaxBytes: 3})
	w.program("rm /q")
	p, list := w.undo(Request{Path: "/q"})
	expect(t, "in format 4", fmt.Sprint(p.Partly, " ", report(list)), "1 /q not_kept")
}

func TestReportHasPresentPaths(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /out")
	w.call("v1", "/in", "write /out/report 1")
	w.program("mv /out /approved; mkdir /out; write /out/report 2")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "changes", fmt.Sprint(list[0].Changes), fmt.Sprint([]Change{{Path: "/approved/report", Kind: Created}}))
	w.has("/approved/ /out/ /out/report=2")
}

func TestReportNamesWhoMovedAFile(t *testing.T) {
	w := newWorld(t)
	w.call("v1", "/in", "write /result 1")
	later := w.call("v2", "/result", "mv /result /moved")
	_, list := w.undo(Request{Trigger: "f", Version: "v1"})
	expect(t, "the call in the way", list[0].Conflicts[0].By.Invocation, later)
}

func TestReportNamesWokenFunctions(t *testing.T) {
	w := newWorld(t)
	w.program("write /order 1; rm /order")
	on := []fs.Match{{Events: fs.EventArrive, Globs: []string{"/*"}}}
	w.do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "bill", Version: "v", On: on}, Source: []byte("x")})
	_, list := w.undo(Request{Path: "/"})
	waiting, err := state.Waiting(w.v, "bill", 0, 9)
	w.must(err)
	expect(t, "woken", fmt.Sprint(list[0].Woke, len(waiting)), "[{bill 1}] 1")
}

func TestReportNamesWhatIsMissing(t *testing.T) {
	w := newWorld(t)
	w.program("mkdir /a; write /a/lost 1; write /a/kept 2; mkdir /a/cache")
	w.do(&fs.SetAttr{Ino: w.ino, Set: fs.SetFlags, Flags: fs.NoDump})
	w.program("write /a/cache/f 3; write /b 4; rm /a/lost")
	c, err := state.GetCounters(w.v)
	w.must(err)
	h, err := state.GetHold(w.v, c.History.TxNum)
	w.must(err)
	gap, _ := h.Gap()
	note, err := state.PutGaps(w.v, []state.Gap{gap})
	w.must(err)
	w.do(note, &fs.Release{Hold: h.Num})
	since := w.now + 1
	w.program("rm /a/cache/f; rm /a/cache; rm /a/kept; rm /a; rm /b")

	p, list := w.undo(Request{Path: "/a"})
	expect(t, "progress", p, Progress{Total: 4, Undone: 2, Left: 2})
	expect(t, "conflicts", report(list), "/a/cache not_kept, /a/lost not_kept")
	_, list = w.undo(Request{Path: "/a", Since: since})
	expect(t, "conflicts since", report(list), "/a/cache not_kept")
	_, list = w.undo(Request{Path: "/b"})
	expect(t, "conflicts elsewhere", report(list), "")
	w.has("/a/ /a/kept=2 /b=4")
	_, err = Run(t.Context(), w.v, Request{Path: "/mistyped"}, nil, nil)
	expect(t, "a mistyped path", fs.KindOf(err), fs.KindNotFound)
}

func TestReportNamesWhoChangedAMode(t *testing.T) {
	for _, byCall := range []bool{false, true} {
		w := newWorld(t)
		w.call("v1", "/in", "write /result 1")
		chmod := []fs.Op{&fs.SetAttr{Ino: w.ino, Set: fs.SetMode, Mode: 0o600}}
		var later fs.InvocationID
		if byCall {
			later = fs.InvocationID(w.do(&fs.Enqueue{Trigger: "f"}).ID)
			chmod = append(chmod, &fs.Ack{ID: later, Version: "v2"})
		}
		w.do(chmod...)

		_, list := w.undo(Request{Trigger: "f", Version: "v1"})
		expect(t, "the call in the way", list[0].Conflicts[0].By.Invocation, later)
	}
}

func TestCallFor(t *testing.T) {
	w := newWorld(t)
	w.program("write /kept 1; write /edited 1; write /moved 1; write /new 1")
	want := map[string]fs.InvocationID{
		"/kept":   w.call("v1", "/kept", "write /a 1"),
		"/edited": w.call("v1", "/edited", "write /b 1"),
		"/moved":  w.call("v1", "/moved", "mv /moved /c"),
	}
	w.program("write /edited 2")

	for path, id := range want {
		if c, err := CallFor(w.v, "f", path); err != nil || c == nil || c.ID != id {
			t.Errorf("%s: %+v, %v; want #%d", path, c, err, id)
		}
	}
	for trigger, path := range map[string]string{"f": "/new", "other": "/kept"} {
		if c, err := CallFor(w.v, trigger, path); err != nil || c != nil {
			t.Errorf("%s for %s: %+v, %v", trigger, path, c, err)
		}
	}
}
