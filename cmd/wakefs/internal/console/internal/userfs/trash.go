package userfs

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/glob"
)

// The trash has no list of deletions. It has each deleted file at its former path, with the time of
// the deletion as its ctime, and a folder's ctime is that of the last deletion in it or of itself.

// A Period is a span of time in ns since the Unix epoch, with both of its ends.
type Period struct{ From, To int64 }

func (p Period) has(t int64) bool { return p.From <= t && t <= p.To }

// A Kept is an entry of the trash or of a snapshot.
type Kept struct {
	Entry
	Former string // the path that it had, or would have now that a folder above it has moved
}

// InTrash reports whether a path is that of the trash, or below it.
func InTrash(p string) bool { return glob.Within(p, Trash) }

// formerName returns the name that an entry in the past has had. That may have ended like a suffix
// by itself, as PROGRA~1 does.
func (u *FS) formerName(ctx context.Context, e Entry) (string, error) {
	name := path.Base(e.Path)
	plain, _, hasSuffix := fs.CutTrashSuffix(name)
	if !hasSuffix || !InTrash(e.Path) {
		return name, nil
	}
	if e.Attr.IsDir() {
		return formerFolderName(e), nil
	}
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	numbered, err := u.Files.Meta().Path(ctx, e.Attr.Ino) // always has the file's suffix
	if path.Base(numbered) == name {
		name = plain
	}
	return name, at(e.Path, err)
}

// formerFolderName is formerName for a folder of the trash, whose suffix is its number there.
func formerFolderName(e Entry) string {
	name := path.Base(e.Path)
	plain := strings.TrimSuffix(name, folderSuffix(e.Attr.Ino))
	if plain == "" || plain == "." || plain == ".." {
		return name
	}
	return plain
}

func folderSuffix(ino fs.Ino) string { return fs.TrashSuffix(uint64(ino - fs.TrashIno + fs.RootIno)) }

// trashPins maps paths to the folders of the trash that had them when a restoration came to them.
// As soon as something is deleted or replaced in a restored folder, as by a function that a
// restored file wakes, the trash gives the name to a new folder, and adds a suffix to the old one.
type trashPins map[string]fs.Ino

// pin adds an entry, if it is a folder of the trash.
func (pins trashPins) pin(e Entry) {
	if e.Attr.IsDir() && InTrash(e.Path) {
		pins[e.Path] = e.Attr.Ino
	}
}

// pinWay pins an entry and the folders above it.
func (u *FS) pinWay(ctx context.Context, e Entry) error {
	for dir := path.Dir(e.Path); InTrash(dir) && u.pins[dir] == 0; dir = path.Dir(dir) {
		a, err := u.Stat(ctx, dir)
		if err != nil {
			return err
		}
		u.pins.pin(Entry{dir, a})
	}
	u.pins.pin(e)
	return nil
}

// lookupPinned looks a name up. If pinned is not 0, it looks for that folder, also with its suffix.
func (o *op) lookupPinned(dir fs.Ino, name string, pinned fs.Ino) (fs.Attr, error) {
	a, err := o.c.Lookup(o.ctx, dir, name)
	if err != nil || pinned == 0 || a.Ino == pinned {
		return a, err
	}
	suffix := folderSuffix(pinned)
	return o.c.Lookup(o.ctx, dir, name[:min(len(name), fs.MaxName-len(suffix))]+suffix)
}

// StatKept returns an entry in the past, with the path that it had.
func (u *FS) StatKept(ctx context.Context, p string) (Kept, error) {
	k := Kept{Entry{Path: "/"}, "/"}
	var way []fs.Attr
	err := u.view(ctx, func(o *op) error {
		_, err := o.follow(p, func(a fs.Attr) { way = append(way, a) })
		return err
	})
	if err != nil {
		return k, err
	}
	for i, name := range strings.Split(p[1:], "/") {
		k.Entry = Entry{path.Join(k.Path, name), way[i+1]}
		if Present(k.Path) == "/" {
			continue
		}
		if name, err = u.formerName(ctx, k.Entry); err != nil {
			return k, err
		}
		k.Former = path.Join(k.Former, name)
		if k.Attr.IsDir() && InTrash(k.Path) {
			if k.Former, err = u.followMove(ctx, k); err != nil {
				return k, err
			}
		}
	}
	return k, nil
}

// FindDeleted returns the entries of the trash for those of the paths that were deleted in a
// period.
func (u *FS) FindDeleted(ctx context.Context, paths []string, during Period) ([]Kept, error) {
	var list []Kept
	for _, p := range paths {
		e, err := u.findDeleted(ctx, p, during)
		if IsMissing(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		list = append(list, Kept{e, p})
	}
	return list, nil
}

func (u *FS) findDeleted(ctx context.Context, p string, during Period) (Entry, error) {
	a, err := u.Stat(ctx, Trash+p)
	if err != nil || during.has(a.Ctime) {
		return Entry{Trash + p, a}, err
	}
	if a.IsDir() {
		// If the folder is still there, the deletion was of what it had.
		if now, err := u.Stat(ctx, p); err == nil && now.IsDir() && now.Btime < during.From {
			return Entry{Trash + p, a}, nil
		}
	}
	// A folder, or a later deletion, has the plain name.
	dir, name := path.Split(Trash + p)
	others, _, err := u.List(ctx, path.Clean(dir), name+"~", walkPage)
	if err != nil {
		return Entry{}, err
	}
	for _, other := range others {
		e := Entry{dir + other.Name, other.Attr}
		if !during.has(e.Attr.Ctime) {
			continue
		}
		if former, err := u.formerName(ctx, e); err != nil || former == name {
			return e, err
		}
	}
	return Entry{}, fs.KindNotFound
}

// A trashScan compares folders of the trash with the present ones.
type trashScan struct {
	scan
	matches func(name string) bool
	newest  map[string]Kept // by former path

	moved    map[string]string // as in fs.MovedFolders
	arrivals []Kept            // from findArrivals
}

// Deleted returns what is missing below a folder and in the trash, as far as the user could restore
// it and its name matches. A deleted folder is one entry. If the budget runs out, the newest
// deletions are still among them. The folder must come from Stat.
func (u *FS) Deleted(ctx context.Context, top Entry, matches func(string) bool, budget Budget) ([]Kept, Found, error) {
	s := &trashScan{scan: scan{left: budget}, matches: matches, newest: map[string]Kept{}}
	err := u.view(ctx, func(o *op) error {
		s.op = o
		if err := s.findArrivals(top.Path); err != nil {
			return err
		}
		folders, err := s.foldersFor(top.Path)
		if err != nil {
			return err
		}
		for _, kept := range folders {
			if err := s.compare(kept, top); err != nil {
				return err
			}
		}
		if err := s.compareArrivals(top.Path); err != nil {
			return err
		}
		if err := s.run(); err != nil || !s.Stopped {
			return err
		}
		return s.addNewest(folders, top)
	})
	return slices.Collect(maps.Values(s.newest)), s.Found, err
}

// maxSuperseded is how many earlier folders of one name a trashScan looks for.
const maxSuperseded = 32

// foldersFor returns the folders of the trash that stand for a path. The trash begins another
// whenever a folder's permissions have changed.
func (s *trashScan) foldersFor(p string) (folders []Entry, err error) {
	if p == "/" {
		a, err := s.resolve(Trash)
		if IsMissing(err) {
			return nil, nil
		}
		return []Entry{{Trash, a}}, err
	}
	parents, err := s.foldersFor(path.Dir(p))
	if err != nil {
		return nil, err
	}
	for _, k := range s.arrivals {
		if k.Former == p {
			folders = append(folders, k.Entry)
		}
	}

	name := path.Base(p)
	for _, dir := range parents {
		if s.left <= 0 {
			s.Stopped = true
			break
		}
		a, err := s.lookup(dir.Attr.Ino, name)
		if IsDenied(err) {
			continue
		} else if err != nil && !IsMissing(err) {
			return nil, err
		}
		list, err := s.spec.ReadDir(s.ctx, dir.Attr.Ino, name+"~", maxSuperseded)
		if err != nil && !IsDenied(err) {
			return nil, err
		}
		s.left -= requestCost + Budget(len(list))*pastNameCost
		for _, d := range append(list, fs.Dirent{Name: name, Attr: a}) {
			e := Entry{path.Join(dir.Path, d.Name), d.Attr}
			if !e.Attr.IsDir() || formerFolderName(e) != name {
				continue
			}
			_, hasMoved, err := s.statMoved(e.Path)
			if err != nil {
				return nil, err
			}
			if !hasMoved {
				folders = append(folders, e)
			}
		}
	}
	return folders, nil
}

// A comparison is a folder of the trash, for which the present has one too.
type comparison struct {
	kept, present Entry
	editable      bool // the user may add to the present one
}

func (s *trashScan) newComparison(kept, present Entry) (*comparison, error) {
	editable, err := s.MayEdit(s.ctx, &present.Attr)
	return &comparison{kept, present, editable}, err
}

// compare queues a comparison.
func (s *trashScan) compare(kept, present Entry) error {
	c, err := s.newComparison(kept, present)
	if err != nil {
		return err
	}
	s.enter(kept, func(_ fs.Ino, e Entry) error {
		now, err := s.examine(c, e)
		if now == nil || err != nil {
			return err
		}
		return s.compare(e, *now)
	})
	return nil
}

// examine notes an entry of the trash if it is missing in the present. For a folder that is not, it
// returns the present folder.
func (s *trashScan) examine(c *comparison, e Entry) (*Entry, error) {
	plain, _, _ := fs.CutTrashSuffix(path.Base(e.Path))
	wanted := c.editable && s.MightRead(&e.Attr) && (s.matches(plain) || s.matches(path.Base(e.Path)))
	if !wanted && !e.Attr.IsDir() {
		return nil, nil
	}
	if _, hasMoved, err := s.statMoved(e.Path); hasMoved || err != nil {
		return nil, err
	}
	name, err := s.formerName(s.ctx, e)
	if err != nil {
		return nil, err
	}
	if !e.Attr.IsDir() && name != path.Base(e.Path) { // an earlier version
		s.left -= requestCost
		return nil, nil
	}

	former := path.Join(c.present.Path, name)
	a, err := s.lookup(c.present.Attr.Ino, name)
	switch {
	case err == nil && a.IsDir() && e.Attr.IsDir():
		return &Entry{former, a}, nil
	case !IsMissing(err):
		return nil, err
	case !wanted || !s.matches(name) || e.Attr.Ctime <= s.newest[former].Attr.Ctime:
		return nil, nil
	}

	if e.Attr.IsRegular() {
		s.left -= requestCost
		if end, err := s.ending(s.ctx, e); end.Replaced || err != nil { // its new version was renamed
			return nil, err
		}
	}
	s.newest[former] = Kept{e, former}
	return nil, nil
}

// ending returns what history knows of the end of an entry in the past.
func (u *FS) ending(ctx context.Context, e Entry) (end fs.Ending, err error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	value, err := u.Files.Meta().GetXattr(ctx, e.Attr.Ino, fs.EndingXattr)
	if fs.KindOf(err) == fs.KindNoAttr { // the leader is of release 0.10.0
		return end, nil
	}
	if err != nil {
		return end, at(e.Path, err)
	}

	d := fs.Decoder{B: value}
	end.Decode(&d)
	return end, d.Err
}
