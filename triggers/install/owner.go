package install

import (
	"cmp"
	iofs "io/fs"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/layout"
)

// The deployer takes a function's rights from the owners of its files and folders. This file
// chooses those owners, and keeps a change from giving their rights to any other user or function.

// chooseOwner decides whom the new files belong to, and returns the user that the function will run
// as. That is the one user other than root who owns its script or a folder above it.
func (w *writer) chooseOwner(q *funcapi.InstallRequest, main string, old *saved) (uid uint32, err error) {
	w.owner = w.in.Owner
	switch {
	case q.Owner != nil && w.in.Cred.UID != 0:
		return 0, refuse(q, "only root can choose a function's owner")
	case q.Owner != nil:
		w.owner = *q.Owner
		w.chown = old != nil && !old.Missing && !belongsTo(&old.attr, q.Owner)
	case w.in.Cred.UID != 0:
		w.owner = w.in.Cred
	case old != nil:
		w.owner = fs.Cred{UID: old.attr.UID, GID: old.attr.GID}
	case q.Action == funcapi.Apply:
		if w.owner, err = w.ownerOfLabel(q.Lock.Label); err != nil {
			return 0, err
		}
	}
	w.intended = w.owner.UID
	dir := path.Dir(main)
	if w.chown {
		dir = path.Dir(dir) // its own folder changes owner too
	}
	holder, folder, err := w.holder(dir)
	if err != nil {
		return 0, err
	}
	keepsUser := old != nil && w.owner.UID != 0
	chosen := q.Owner != nil || w.in.Cred.UID != 0 || keepsUser
	switch {
	case holder.UID == 0 || holder.UID == w.owner.UID:
		return w.owner.UID, nil
	case chosen:
		return 0, refuse(q, "it cannot run as %s, because user %d owns %s; to share a folder, give it to root",
			userText(w.owner.UID), holder.UID, absolute(folder))
	case old == nil:
		w.owner = fs.Cred{UID: holder.UID, GID: holder.GID}
	}
	return holder.UID, nil
}

// holder returns the outermost folder on the way to dir that does not belong to root, if any.
func (v *view) holder(dir string) (a fs.Attr, folder string, err error) {
	if dir != "." {
		if a, folder, err = v.holder(path.Dir(dir)); err != nil || a.UID != 0 {
			return a, folder, err
		}
	}
	a, err = v.lookup(dir)
	if fs.KindOf(err) == fs.KindNotFound {
		return fs.Attr{}, "", nil
	}
	if err != nil {
		return a, dir, err
	}
	if !a.IsDir() {
		return fs.Attr{}, "", nil
	}
	return a, dir, nil
}

// belongsTo reports whether an inode has a user as its owner, and the user's group.
func belongsTo(a *fs.Attr, user *fs.Cred) bool { return a.UID == user.UID && a.GID == user.GID }

// giveAway gives what root has created to the function's owner, and updates a.
func (w *writer) giveAway(a *fs.Attr) error {
	if w.in.Cred.UID != 0 || belongsTo(a, &w.owner) {
		return nil
	}
	a.UID = w.owner.UID
	a.GID = w.owner.GID
	return w.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetUID | fs.SetGID, UID: a.UID, GID: a.GID})
}

// checkAuthors returns an error if the wrong user may have written one of a function's files. The
// deployer refuses such a file, but could no longer tell once it is saved again as the owner's.
func (in *Installer) checkAuthors(v *view, q *funcapi.InstallRequest, old *saved) error {
	holder, _, err := v.holder(path.Dir(old.paths[0]))
	if err != nil {
		return err
	}
	user := cmp.Or(holder.UID, old.attr.UID)
	for _, name := range old.paths {
		a, err := v.lookup(name)
		if err != nil {
			return err
		}
		refused, err := deploy.CheckAuthors(v.ctx, in.Meta, user, absolute(name), a)
		if err != nil {
			return at(name, err)
		}
		if refused != "" {
			return refuse(q, "%s", refused)
		}
	}
	return nil
}

// checkNoOtherScript returns an error if there is a script below home that is not among the
// function's own files. It would change owner with that folder, and without a review.
func (w *writer) checkNoOtherScript(q *funcapi.InstallRequest, home string, own map[string]string) error {
	return iofs.WalkDir(w.view, home, func(name string, e iofs.DirEntry, err error) error {
		_, isOwn := own[name]
		switch {
		case err != nil:
			return err
		case e.IsDir() && !layout.IsNamespace(e.Name()):
			return iofs.SkipDir
		case e.Type().IsRegular() && layout.IsScript(e.Name()) && !isOwn:
			return refuse(q, "a new owner of its folder would also change the rights of %q; move that script away first",
				absolute(name))
		}
		return nil
	})
}

// handOver gives a folder to the function's new owner, without the ACLs and the write permissions
// by which the former owner could still change it.
func (w *writer) handOver(a *fs.Attr) error {
	for _, name := range []string{acl.Access, acl.Default} {
		list, err := acl.Read(w.ctx, w.spec, a, name)
		if err != nil {
			return err
		}
		if list == nil {
			continue
		}
		if err := w.propose(&fs.SetXattr{Ino: a.Ino, Name: name, Flags: fs.XattrRemove}); err != nil {
			return err
		}
	}
	if mode := a.Mode & 0o755; mode != a.Mode&^fs.ModeType {
		if err := w.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode}); err != nil {
			return err
		}
	}
	return w.giveAway(a)
}
