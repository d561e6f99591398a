package meta

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

func (e *env) walk(m fs.Meta, q fs.WalkRequest) fs.Walk {
	e.Helper()
	w, err := m.Walk(e.ctx, &q)
	e.ok(err)
	return w
}

// publish returns the operations that write a file at once, with its content as its digest.
func (e *env) publish(m fs.Meta, dir fs.Ino, name, content string) []fs.Op {
	c := e.create(m, dir, "", 0o644)
	return []fs.Op{c, write(c.Ino, content), &fs.Publish{Ino: c.Ino, Parent: dir, Name: name, Digest: content}}
}

func (e *env) folder(m fs.Meta, dir fs.Ino, name string, mode uint32, implied bool) fs.Ino {
	e.Helper()
	c := e.create(m, dir, name, fs.ModeDir|mode)
	e.propose(m, c, &fs.Imply{Dir: c.Ino, Implied: implied})
	return c.Ino
}

func testPublish(e *env) {
	m := e.session("a")
	old := e.propose(m, e.publish(m, fs.RootIno, "f", "old")...).Ops[2].Attr
	e.propose(m, e.publish(m, fs.RootIno, "f", "newer")...)
	a, err := m.Lookup(e.ctx, fs.RootIno, "f")
	e.ok(err)
	replaced, err := m.GetAttr(e.ctx, old.Ino)
	e.ok(err)
	if a.Ino == old.Ino || a.Digest != "newer" || a.Size != 5 || replaced.Nlink != 0 {
		e.Fatalf("%+v has replaced %+v", a, replaced)
	}
	e.refused(m, fs.KindInvalid, &fs.Publish{Ino: a.Ino, Parent: fs.RootIno, Name: "again"})
	e.folder(m, fs.RootIno, "d", 0o755, false)
	e.refused(m, fs.KindIsDir, e.publish(m, fs.RootIno, "d", "x")...)

	if a := e.propose(m, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: 0o600}).Ops[0].Attr; a.Digest != "newer" {
		e.Errorf("after a chmod the digest is %q", a.Digest)
	}
	for _, change := range []func(fs.Ino) fs.Op{
		func(ino fs.Ino) fs.Op { return write(ino, "x") },
		func(ino fs.Ino) fs.Op { return &fs.SetAttr{Ino: ino, Set: fs.SetSize, Size: 1} },
		func(ino fs.Ino) fs.Op { return &fs.Punch{Ino: ino, Len: 1} },
		func(ino fs.Ino) fs.Op { return &fs.Clone{Src: a.Ino, Dst: ino, Len: 1} },
	} {
		op := change(e.propose(m, e.publish(m, fs.RootIno, "g", "content")...).Ops[2].Attr.Ino)
		if a := e.propose(m, op).Ops[0].Attr; a.Digest != "" {
			e.Errorf("%T left the digest %q", op, a.Digest)
		}
	}
}

func testPrune(e *env) {
	m := e.session("a")
	for name, touch := range map[string]func(top, dir fs.Ino) fs.Op{
		"pruned": func(_, dir fs.Ino) fs.Op { return &fs.SetAttr{Ino: dir, Set: fs.SetMtimeNow} },
		"chmod":  func(_, dir fs.Ino) fs.Op { return &fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o700} },
		"xattr":  func(_, dir fs.Ino) fs.Op { return &fs.SetXattr{Ino: dir, Name: "user.a"} },
		"moved":  func(top, _ fs.Ino) fs.Op { return &fs.Rename{Parent: top, Name: "a", NewParent: top, NewName: "z"} },
		"full":   func(_, dir fs.Ino) fs.Op { return e.create(m, dir, "f", 0o644) },
	} {
		top := e.folder(m, fs.RootIno, name, 0o755, false)
		a := e.folder(m, top, "a", 0o755, true)
		b := e.folder(m, a, "b", 0o755, true)
		e.propose(m, touch(top, a), &fs.Prune{Dir: b}, &fs.Prune{Dir: a})
		left, err := m.Names(e.ctx, top, "", 10)
		e.ok(err)
		if _, err := m.Lookup(e.ctx, a, "b"); err == nil || (len(left) == 0) != (name == "pruned") {
			e.Errorf("%s: %v is left; looking up b: %v", name, left, err)
		}
	}
}

func testWalk(e *env) {
	m := e.session("a")
	open, closed := e.folder(m, fs.RootIno, "open", 0o755, false), e.folder(m, fs.RootIno, "closed", 0o700, false)
	f := e.file(m, open, "f", "content")
	e.file(m, closed, "f", "secret")
	e.propose(m, &fs.SetXattr{Ino: f, Name: "user.a", Value: []byte("1")}, &fs.SetXattr{Ino: f, Name: "trusted.b"})
	q := fs.WalkRequest{Cred: fs.Cred{UID: 7, GID: 7}, Names: []string{"open", "f"}, Xattrs: []string{"user."},
		Extents: true}
	w := e.walk(m, q)
	if len(w.Steps) != 3 || w.Steps[2].Attr.Ino != f || !w.Steps[2].MayRead || w.Steps[2].MayWrite ||
		w.Room != fs.MaxSize ||
		len(w.Xattrs) != 1 || string(w.Xattrs[0].Value) != "1" || !w.AllExtents ||
		string(w.Extents[0].Inline) != "content" {
		e.Errorf("%+v", w)
	}
	e.propose(m, &fs.SetAttr{Ino: f, Set: fs.SetMode, Mode: 0o600})
	if w := e.walk(m, q); len(w.Steps) != 3 || w.Steps[2].MayRead || len(w.Xattrs)+len(w.Extents) > 0 {
		e.Errorf("a private file: %+v", w)
	}
	for steps, names := range map[int][]string{1: {"none", "f"}, 2: {"closed", "f"}, 3: {"open", "f", "below"}} {
		q.Names = names
		if len(e.walk(m, q).Steps) != steps {
			e.Errorf("%v: %+v", names, e.walk(m, q))
		}
	}
}

func testKeys(e *env) {
	m := e.session("a")
	top := e.folder(m, fs.RootIno, "top", 0o755, false)
	e.file(m, e.folder(m, top, "a", 0o755, true), "f", "1")
	e.file(m, e.folder(m, top, "a-1", 0o755, false), "g", "2")
	e.file(m, e.folder(m, top, "closed", 0o700, false), "secret", "3")
	e.file(m, top, "a.txt", "4")
	e.propose(m, e.create(m, top, "fifo", fs.ModeFIFO|0o644))
	for shallow, want := range map[bool][]string{
		false: {"a-1/", "a-1/g", "a.txt", "a/f", "closed/"},
		true:  {"a-1/", "a.txt", "a/", "closed/"},
	} {
		for _, limit := range []int{1, 2, 100} {
			var got []string
			for q := (fs.KeysRequest{Cred: fs.Cred{UID: 7, GID: 7}, Dir: top, Shallow: shallow, Limit: limit}); ; {
				keys, err := m.Keys(e.ctx, &q)
				e.ok(err)
				for _, k := range keys.List {
					got = append(got, k.Name)
				}
				q.After = keys.Next
				if q.After == "" {
					break
				}
			}
			if !slices.Equal(got, want) {
				e.Errorf("shallow %v, limit %d: %q, want %q", shallow, limit, got, want)
			}
		}
	}
}
