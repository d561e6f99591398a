package install

import (
	"cmp"
	iofs "io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// A writer changes the files of one function in a speculation. It never writes into a file that
// exists, which may have other names: it removes the name, and creates a new file.
type writer struct {
	*view
	in *Installer

	owner    fs.Cred // of new files and of the function's folders
	intended uint32  // the user that it is meant for, whoever owns its folders
	chown    bool    // the function changes owner
	private  bool    // see Request.Private
	urlFile  string  // the file of the values, if one of them is a URL
	written  []fs.Ino

	// build, if not nil, returns the content of the file at buildPath.
	build     func() ([]byte, error)
	buildPath string
}

// write makes the planned files the function's, with its script at main. It leaves alone those that
// do not change.
func (w *writer) write(p *Plan, main string, old *saved, q *funcapi.InstallRequest) error {
	w.private = q.Private
	if slices.ContainsFunc(p.Spec.Params, func(v funcapi.Param) bool { return v.Kind == "url" && v.Set }) {
		w.urlFile = script.ParamsFile(strings.TrimSuffix(main, ".go"))
	}

	next, err := Place(p.Name, main, p.Files)
	if err != nil {
		return err
	}
	if b := p.Spec.Build; b != nil && !q.DryRun {
		w.buildPath = script.BuildFile(strings.TrimSuffix(main, ".go"))
		w.build = func() ([]byte, error) { return w.in.Build(w.ctx, p.Name, b) }
	}
	if old != nil && old.Missing {
		return w.restore(p, main, next, q)
	}
	var had map[string]string
	if old != nil {
		if had, err = Place(p.Name, old.paths[0], old.Files); err != nil {
			return err
		}
	}
	if _, stays := had[main]; !stays && !q.Force {
		if err := w.checkFree(q, main, nil); err != nil {
			return err
		}
	}
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(next)), func(name string) bool {
		text, ok := had[name]
		mayBeDamaged := name == w.buildPath && ok && old.Refused && q.Action != funcapi.Set
		return ok && text == next[name] && !w.chown && !mayBeDamaged
	})
	if len(changed) == 0 && !p.Same { // the deployer takes only a new file for a new save
		changed = append(changed, main)
	}
	for _, name := range changed {
		_, own := had[name]
		if err := w.put(name, next[name], own || q.Force, old, main); err != nil {
			return err
		}
	}
	if old != nil {
		gone := slices.DeleteFunc(slices.Clone(old.paths), func(name string) bool { _, ok := next[name]; return ok })
		if err := w.removeAll(old.paths[0], gone); err != nil {
			return err
		}
	}
	if w.chown {
		if err := w.checkNoOtherScript(q, path.Dir(main), next); err != nil {
			return err
		}
	}
	if p.Lock == nil {
		return nil
	}
	lockStays := old != nil && old.paths[0] == main && old.Lock != nil && *old.Lock == *p.Lock
	if lockStays {
		return nil
	}
	return w.putLock(LockPath(main), p.Lock)
}

// restore writes all files of a function whose script is missing, over those that are left of it.
func (w *writer) restore(p *Plan, main string, next map[string]string, q *funcapi.InstallRequest) error {
	left, err := Place(p.Name, main, p.Before)
	if err != nil {
		return err
	}
	delete(left, main) // a script there is another user's
	if !q.Force {
		if err := w.checkFree(q, main, left); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(next)) {
		_, own := left[name]
		if err := w.put(name, next[name], own || q.Force, nil, main); err != nil {
			return err
		}
	}
	if p.Files[script.ParamsFile(p.Name)] != "" { // they may have been private
		values, err := w.lookup(script.ParamsFile(strings.TrimSuffix(main, ".go")))
		if err != nil {
			return err
		}
		if err := w.propose(&fs.SetAttr{Ino: values.Ino, Set: fs.SetMode, Mode: 0o600}); err != nil {
			return err
		}
	}
	return w.putLock(LockPath(main), p.Lock)
}

// checkFree returns an error if the folder of a new script, or its name, is in use. The files in
// own do not count.
func (w *writer) checkFree(q *funcapi.InstallRequest, main string, own map[string]string) error {
	dir := path.Dir(main)
	for _, name := range []string{dir, dir + ".go"} {
		a, err := w.lookup(name)
		if fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		if err != nil {
			return err
		}
		free := false
		if name == dir {
			if free, err = w.isLeftOver(dir, &a, own); err != nil {
				return err
			}
		}
		if !free {
			return refuse(q, "%s exists; move it away, or choose another name", absolute(name))
		}
	}
	return nil
}

// isLeftOver reports whether dir is a folder such as a removed function leaves: it has no script
// but those in own, and no other user may change it or a folder in it.
func (w *writer) isLeftOver(dir string, a *fs.Attr, own map[string]string) (bool, error) {
	free := a.IsDir()
	if !free {
		return false, nil
	}
	err := iofs.WalkDir(w.view, dir, func(name string, _ iofs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		a, err := w.lookup(name)
		if err != nil {
			return err
		}
		_, isOwn := own[name]
		othersMayChange := a.UID != w.intended || a.Mode&0o022 != 0
		isSharedFolder := a.IsDir() && othersMayChange
		isOtherScript := layout.IsScript(path.Base(name)) && !isOwn
		if isSharedFolder || isOtherScript {
			free = false
		}
		return nil
	})
	return free, err
}

// put saves one file. It gets the permissions of the function's file that it replaces, or else of
// the script.
func (w *writer) put(name, text string, replace bool, old *saved, main string) error {
	dir, err := w.makeFolder(path.Dir(name), path.Dir(main))
	if err != nil {
		return err
	}
	like, err := w.lookup(name)
	exists := err == nil
	switch {
	case exists && !replace:
		return fs.Errorf("create", fs.KindExists, absolute(name), "it is no part of the function; move it away, or pass --force")
	case !exists && fs.KindOf(err) != fs.KindNotFound:
		return err
	case old == nil:
		like = fs.Attr{}
	case !slices.Contains(old.paths, name):
		like = old.attr
	}
	rights, err := w.rightsOf(&like)
	if err != nil {
		return at(name, err)
	}
	if w.chown { // a private file stays private, and only its new owner may write it
		rights = acl.FromMode(0o600 | like.Mode&0o044)
	}
	// The address of a webhook is often its only password.
	isPublic := like.Ino == 0 || like.Mode&0o004 != 0
	if w.private || name == w.urlFile && isPublic {
		rights = acl.FromMode(0o600)
	}
	if exists {
		if err := w.propose(&fs.Unlink{Parent: dir.Ino, Name: path.Base(name)}); err != nil {
			return at(name, err)
		}
	}
	var a fs.Attr
	if name == w.buildPath {
		a, err = w.createBuild(dir.Ino, path.Base(name))
	} else {
		a, err = w.create(dir.Ino, path.Base(name), text)
	}
	if err != nil {
		return at(name, err)
	}
	if err := w.giveAway(&a); err != nil {
		return at(name, err)
	}
	if rights == nil {
		return nil
	}
	if a.GID != like.GID {
		limitGroup(rights)
	}
	return at(name, w.propose(&fs.SetXattr{Ino: a.Ino, Name: acl.Access, Value: rights.Bytes()}))
}

// rightsOf returns the mode and ACL of a file as one list, or nil for the zero Attr.
func (w *writer) rightsOf(a *fs.Attr) (acl.List, error) {
	if a.Ino == 0 {
		return nil, nil
	}
	list, err := acl.Read(w.ctx, w.in.Meta, a, acl.Access)
	if list == nil {
		list = acl.FromMode(a.Mode)
	}
	return list, err
}

// limitGroup leaves the owning group no permission that all other users lack.
func limitGroup(list acl.List) {
	group := slices.IndexFunc(list, func(e acl.Entry) bool { return e.Tag == acl.OwningGroup })
	other := slices.IndexFunc(list, func(e acl.Entry) bool { return e.Tag == acl.Other })
	list[group].Perm &= list[other].Perm
}

// putLock saves the lock. It stays the installing user's, so that a later command can tell whether
// the function's owner has written it.
func (w *writer) putLock(name string, l *funcapi.Lock) error {
	dir, err := w.lookup(path.Dir(name))
	if err != nil {
		return err
	}
	err = w.propose(&fs.Unlink{Parent: dir.Ino, Name: path.Base(name)})
	if err != nil && fs.KindOf(err) != fs.KindNotFound {
		return at(name, err)
	}
	_, err = w.create(dir.Ino, path.Base(name), l.Text())
	return at(name, err)
}

// maxInline is the most bytes in one extent.
const maxInline = 16 << 10

// create makes a file. Its data is part of the Tx, so nothing is stored unless that is committed.
func (w *writer) create(dir fs.Ino, name, text string) (fs.Attr, error) {
	a, err := w.c.Make(w.ctx, &w.in.Cred, &fs.Create{Parent: dir, Name: name, Mode: fs.ModeRegular | 0o644})
	if err != nil {
		return a, err
	}
	commit := &fs.Commit{Ino: a.Ino, Close: true}
	for part := range slices.Chunk([]byte(text), maxInline) {
		commit.Extents = append(commit.Extents, fs.Extent{Off: commit.MinSize, Len: int64(len(part)), Inline: part})
		commit.MinSize += int64(len(part))
	}
	w.written = append(w.written, a.Ino)
	return a, w.propose(commit)
}

// createBuild makes the file of a build, which is too large for a Tx. If that is not committed, the
// janitor's sweep finds its shards.
func (w *writer) createBuild(dir fs.Ino, name string) (fs.Attr, error) {
	content, err := w.build()
	if err != nil {
		return fs.Attr{}, err
	}
	h, a, err := w.c.Create(w.ctx, &w.in.Cred, dir, name, fs.ModeRegular|0o644, 0, client.Write)
	if err != nil {
		return a, err
	}

	err = h.WriteAt(w.ctx, content, 0, false)
	if err == nil {
		err = h.Flush(w.ctx)
	}
	return a, cmp.Or(err, h.Release(w.ctx))
}

// makeFolder returns a folder, and creates it if it is missing. Those from home down are the
// function's own, and those above it namespaces.
func (w *writer) makeFolder(dir, home string) (fs.Attr, error) {
	if dir == "." {
		return w.root, nil
	}
	own := len(dir) >= len(home)
	parent, err := w.makeFolder(path.Dir(dir), home)
	if err != nil {
		return parent, err
	}
	a, err := w.lookup(dir)
	missing := fs.KindOf(err) == fs.KindNotFound
	if missing {
		a, err = w.c.Make(w.ctx, &w.in.Cred, &fs.Create{Parent: parent.Ino, Name: path.Base(dir), Mode: fs.ModeDir | 0o755})
	}
	if err != nil {
		return a, at(dir, err)
	}
	switch {
	case !a.IsDir():
		err = fs.Errorf("mkdir", fs.KindNotDir, absolute(dir), "it is a link or a file; move it away")
	case own && w.chown:
		err = w.handOver(&a)
	case own && missing:
		err = w.giveAway(&a)
	case missing && parent.UID != 0 && w.in.Cred.UID == 0: // or its user could not use it
		err = w.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: parent.UID, GID: parent.GID})
	}
	return a, at(dir, err)
}

// removeAll removes files of the script at main, and those of its folders that are empty then. Of a
// script without a folder of its own it keeps the declared files, which others may declare too.
func (v *view) removeAll(main string, paths []string) error {
	ownsFolder := deploy.IsMain(absolute(main))
	for _, name := range paths {
		stem := strings.TrimSuffix(main, ".go")
		namesake := name == main || name == script.ParamsFile(stem) || name == script.BuildFile(stem)
		if !ownsFolder && !namesake {
			continue
		}
		if err := v.unlink(name, false); err != nil {
			return err
		}
		if !ownsFolder {
			continue
		}
		if err := v.removeEmptyFolders(path.Dir(name), path.Dir(main)); err != nil {
			return err
		}
	}
	return nil
}

// removeEmptyFolders removes dir and the folders above it up to home, as long as they are empty.
func (v *view) removeEmptyFolders(dir, home string) error {
	for ; len(dir) >= len(home) && dir != "."; dir = path.Dir(dir) {
		err := v.unlink(dir, true)
		if fs.KindOf(err) == fs.KindNotEmpty {
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (v *view) unlink(name string, isDir bool) error {
	dir, err := v.lookup(path.Dir(name))
	if err != nil {
		return err
	}
	return at(name, v.propose(&fs.Unlink{Parent: dir.Ino, Name: path.Base(name), Dir: isDir}))
}

func (v *view) propose(op fs.Op) error {
	_, err := v.spec.Propose(v.ctx, &fs.Tx{Ops: []fs.Op{op}}, fs.Accepted)
	return err
}
