package userfs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Always is the period that has every time.
var Always = Period{math.MinInt64, math.MaxInt64}

// deletionPause is the time without a removal that separates two deletions outside the console,
// which history cannot tell apart otherwise.
const deletionPause = 10 * time.Second

// maxProblems is how many errors a Restoration keeps.
const maxProblems = 20

// A Restoration is the result of RestoreAll.
type Restoration struct {
	Tree             // what was restored
	Left     int     // entries whose names are taken, or for which the user lacks a permission
	Problems []error // of the first of those
	// Remade counts the entries that were created anew while the restoration ran, as by a function
	// that a restored file has woken.
	Remade int
	// Unchanged counts the present files that are as in the snapshot, and Replaced those of Tree that
	// have taken the place of a changed one.
	Unchanged, Replaced int
	Quotas              []FormerQuota // of the folders that are copies; the caller sets them

	begun int64 // ns since the Unix epoch
}

// A FormerQuota is that of a folder's original.
type FormerQuota struct {
	Path string
	fs.Ending
}

// note counts an error that concerns only one entry, and returns any other.
func (r *Restoration) note(err error) error {
	if !IsDenied(err) && !IsMissing(err) && fs.KindOf(err) != fs.KindExists {
		return err
	}
	r.Left++
	if len(r.Problems) < maxProblems {
		r.Problems = append(r.Problems, err)
	}
	return nil
}

func tooManyToRestore(p string) error {
	return fs.Errorf("restore", fs.KindTooBig, p,
		"it has more than %d entries; restore parts of it, or use cp -a on a mount", MaxTree)
}

// keptIn returns the newest entry for each name of a folder in the past. It leaves out the files
// that were deleted outside the period, and those that were only overwritten.
func (u *FS) keptIn(ctx context.Context, dir Kept, during Period) ([]Kept, error) {
	newest := map[string]Kept{}
	err := u.Each(ctx, dir.Entry, func(e Entry) error {
		if !e.Attr.IsDir() && !during.has(e.Attr.Ctime) {
			return nil
		}
		name, err := u.formerName(ctx, e)
		if err != nil {
			return err
		}
		// A deleted file has its plain name, which is listed first, unless a folder has that.
		other, known := newest[name]
		isVersion := !e.Attr.IsDir() && name != path.Base(e.Path)
		isNewer := known && e.Attr.Ctime > other.Attr.Ctime
		isFirstDeletion := !known && !isVersion
		if isNewer || isFirstDeletion {
			newest[name] = Kept{e, path.Join(dir.Former, name)}
		}
		if len(newest) > MaxTree {
			return tooManyToRestore(dir.Former)
		}
		return nil
	})
	byPath := func(a, b Kept) int { return strings.Compare(a.Former, b.Former) }
	return slices.SortedFunc(maps.Values(newest), byPath), err
}

// A Choice is an entry in the past, with what was deleted below it in a period.
type Choice struct {
	Kept
	During Period
}

// LastDeletion returns the period in which a folder's last entries were deleted, and how many were
// deleted before. In a snapshot the period is Always. KindTooBig for more than MaxTree entries.
func (u *FS) LastDeletion(ctx context.Context, top Kept) (last Period, earlier int, err error) {
	var all []Entry
	var descend func(Kept) error
	descend = func(k Kept) error {
		all = append(all, k.Entry)
		if len(all) > MaxTree {
			return tooManyToRestore(top.Former)
		}
		if !k.Attr.IsDir() {
			return nil
		}
		list, err := u.keptIn(ctx, k, Always)
		if IsDenied(err) {
			return nil // RestoreAll reports it
		}
		if err != nil {
			return err
		}
		for _, child := range list {
			if err := descend(child); err != nil {
				return err
			}
		}
		return nil
	}
	if err := descend(top); err != nil || !InTrash(top.Path) {
		return Always, 0, err
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Attr.Ctime, b.Attr.Ctime) })
	first, err := u.firstOfDeletion(ctx, top.Entry, all)
	return Period{all[first].Attr.Ctime, Always.To}, first, err
}

// firstOfDeletion returns the index at which the last deletion begins among a folder's entries,
// which are in the order of their deletions and include the folder.
func (u *FS) firstOfDeletion(ctx context.Context, top Entry, all []Entry) (int, error) {
	last, err := u.ending(ctx, top)
	if err != nil {
		return 0, err
	}
	if last.Job != 0 {
		for i, e := range all {
			if end, err := u.ending(ctx, e); end.Job == last.Job || unlessUnseen(err) != nil {
				return i, err
			}
		}
	}

	first := len(all) - 1
	for first > 0 && all[first].Attr.Ctime-all[first-1].Attr.Ctime < int64(deletionPause) {
		first--
	}
	return first, nil
}

// RestoreAll brings entries of the past back to their former paths, and folders with what is in
// them. It undoes their deletions if the user may, and else copies them as Restore does.
// It replaces only the files in Replacing, so it can be repeated after an error.
func (u *FS) RestoreAll(ctx context.Context, choices []Choice) (Restoration, error) {
	r := Restoration{begun: u.Clock()}
	restorer := *u
	restorer.pins = trashPins{}
	restorer.pastFolders = map[fs.Ino][]acl.Barrier{}
	for _, c := range choices {
		if err := restorer.pinWay(ctx, c.Entry); err != nil {
			return r, err
		}
	}
	err := restorer.restoreEach(ctx, choices, &r)
	return r, errors.Join(err, u.sync(ctx))
}

// restoreEach restores the folders before the files. A file may wake a function, which would
// otherwise make its folder of results anew before the old one is back.
func (u *FS) restoreEach(ctx context.Context, choices []Choice, r *Restoration) error {
	for _, wantsFolder := range []bool{true, false} {
		for _, c := range choices {
			if c.Attr.IsDir() != wantsFolder {
				continue
			}
			if err := r.note(u.restoreTree(ctx, c.Kept, c.During, r)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *FS) restoreTree(ctx context.Context, k Kept, during Period, r *Restoration) error {
	if err := u.writable(k.Former, k.Attr.IsDir()); err != nil {
		return err
	}
	if !k.Attr.IsDir() {
		return u.restoreLeaf(ctx, k, r)
	}
	list, err := u.keptIn(ctx, k, during)
	if IsDenied(err) && !during.has(k.Attr.Ctime) {
		return nil // it is from another deletion
	}
	if err != nil {
		return err
	}
	var created fs.Ino
	if during.has(k.Attr.Ctime) { // else it is made only if something below it is restored
		undeleted, err := u.undelete(ctx, k)
		if err == nil && !undeleted {
			created, err = u.restoreEmptyFolder(ctx, k)
		}
		if err != nil {
			return err
		}
		if undeleted || created != 0 {
			r.add(&k.Attr)
		} else if u.isRemade(ctx, k, r) {
			r.Remade++
		}
	}
	var end fs.Ending
	if created != 0 {
		if end, err = u.ending(ctx, k.Entry); err != nil {
			return err
		}
	}
	var children []Choice
	for _, child := range list {
		u.pins.pin(child.Entry)
		children = append(children, Choice{child, during})
	}
	if err := u.restoreEach(ctx, children, r); err != nil {
		return err
	}
	if created == 0 {
		return nil
	}
	if end.HadQuota {
		r.Quotas = append(r.Quotas, FormerQuota{k.Former, end})
	}
	return u.commit(ctx, fs.Accepted, func(o *op) error { // its entries have changed its time
		return at(k.Former, o.copyRights(k.Entry, created, k.Former))
	})
}

// restoreLeaf restores anything but a folder.
func (u *FS) restoreLeaf(ctx context.Context, k Kept, r *Restoration) error {
	undeleted, err := u.undelete(ctx, k)
	if err == nil && !undeleted {
		err = u.commit(ctx, fs.Accepted, func(o *op) error { return o.restoreEntry(k) })
	}
	if fs.KindOf(err) == fs.KindExists && u.isRemade(ctx, k, r) {
		r.Remade++
		return nil
	}
	if fs.KindOf(err) == fs.KindExists {
		return u.restoreOver(ctx, k, err, r)
	}
	if err != nil {
		return err
	}
	r.add(&k.Attr)
	return nil
}

// isRemade reports whether an entry's former path has one of its type that is newer than r.
func (u *FS) isRemade(ctx context.Context, k Kept, r *Restoration) bool {
	a, err := u.Stat(ctx, k.Former)
	return err == nil && a.Btime > r.begun && a.Mode&fs.ModeType == k.Attr.Mode&fs.ModeType
}

// restoreEmptyFolder creates a folder like one in the past. It returns 0 if there is one.
func (u *FS) restoreEmptyFolder(ctx context.Context, k Kept) (created fs.Ino, err error) {
	err = u.commit(ctx, fs.Accepted, func(o *op) error {
		created = 0
		a, err := o.resolve(k.Former)
		if fs.KindOf(err) == fs.KindNotFound {
			a, err = o.copyFolder(k.Path, k.Former)
			created = a.Ino
			return err
		}
		if err != nil {
			return err
		}
		// Files that were private because of their folder must not land in that of another user.
		sameOwner := a.UID == k.Attr.UID || a.UID == u.Cred.UID
		if !a.IsDir() || !sameOwner {
			return nameTaken(k.Former)
		}
		return nil
	})
	return created, err
}

func nameTaken(p string) error {
	return fs.Errorf("", fs.KindExists, p, "rename or delete what has the name now")
}

// restoreEntry restores a regular file, a symbolic link or a special file.
func (o *op) restoreEntry(k Kept) error {
	if _, err := o.resolve(k.Former); err == nil {
		return nameTaken(k.Former)
	}
	if k.Attr.IsRegular() {
		return o.restoreFile(k.Path, k.Former, false)
	}
	dir, err := o.restoreFolder(path.Dir(k.Path), path.Dir(k.Former))
	if err != nil {
		return err
	}
	old := &k.Attr
	create := &fs.Create{Parent: dir.Ino, Name: path.Base(k.Former), Mode: old.Mode, Rdev: old.Rdev}
	if old.Mode&fs.ModeType == fs.ModeSymlink {
		if create.Target, err = o.spec.Readlink(o.ctx, old.Ino); err != nil {
			return at(k.Path, err)
		}
	}
	a, err := o.c.Make(o.ctx, &o.Cred, create)
	if err != nil {
		return at(k.Former, err)
	}
	if old.Mode&fs.ModeType != fs.ModeSymlink {
		return at(k.Former, o.copyRights(k.Entry, a.Ino, k.Former))
	}
	_, err = o.propose(o.ownerAndTime(old, a.Ino))
	return at(k.Former, err)
}
