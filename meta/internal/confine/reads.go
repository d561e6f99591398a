package confine

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

var errOutside = fs.E("read", fs.KindNotFound, "", nil)

// mayRead returns an error unless the session has an inode open, or its user has the permissions in
// mask, and a way to it inside the folder.
func (s *Session) mayRead(r kv.Reader, ino fs.Ino, mask uint32) error {
	return state.Visitor{Folder: s.scope.Folder, Session: s.Session(), User: &s.scope.User}.MayRead(r, ino, mask)
}

// isReadable reports whether the session may read the attributes of an inode.
func (s *Session) isReadable(r kv.Reader, ino fs.Ino) (bool, error) {
	err := s.mayRead(r, ino, 0)
	if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// An ancestor is a directory above the folder. It shows the next name on the way, and nothing of
// its own. So paths are the same on all machines, and no inode number is translated.
type ancestor struct {
	attr    fs.Attr
	entries []fs.Dirent // one, or none if the folder has been removed
	leased  []fs.Change // all that these depend on
}

// locate is mayRead, but describes an ancestor.
func (s *Session) locate(r kv.Reader, ino fs.Ino, mask uint32) (*ancestor, error) {
	if err := s.mayRead(r, ino, mask); fs.KindOf(err) != fs.KindNotFound {
		return nil, err
	}
	way, err := state.WayTo(r, s.scope.Folder)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(way, func(turn state.Turn) bool { return turn.Dir == ino })
	if i < 0 && ino != fs.RootIno {
		return nil, errOutside
	}

	if len(way) == 0 {
		s.seen.removal.Store(true)
	}

	a := &ancestor{attr: madeUp(ino, fs.RootIno), leased: []fs.Change{{Ino: s.scope.Folder}}}
	for _, turn := range way {
		a.leased = append(a.leased, fs.Change{Parent: turn.Dir, Name: turn.Name})
	}
	if i < 0 {
		return a, nil
	}
	if i > 0 {
		a.attr.Parent = way[i-1].Dir
	}
	next := fs.Dirent{Name: way[i].Name, Attr: madeUp(way[i].To, ino)}
	if way[i].To == s.scope.Folder {
		next.Attr, err = state.GetAttr(r, s.scope.Folder)
	}
	a.entries = []fs.Dirent{next}
	return a, err
}

// madeUp returns the attributes of an ancestor, which all may enter.
func madeUp(ino, parent fs.Ino) fs.Attr {
	return fs.Attr{Ino: ino, Parent: parent, Mode: fs.ModeDir | 0o555, Nlink: 3, Size: 4096, Version: 1, DataVersion: 1}
}

func (a *ancestor) list(after string, limit int) []fs.Dirent {
	if len(a.entries) == 0 || a.entries[0].Name <= after || limit <= 0 {
		return nil
	}
	return a.entries
}

// read calls f for an inode that is inside or, with its description, for an ancestor.
func read[T any](ctx context.Context, s *Session, ino fs.Ino, mask uint32, f func(kv.Reader, *ancestor) (T, error)) (out T, err error) {
	err = s.host.Read(ctx, func(r kv.Reader) error {
		above, err := s.locate(r, ino, mask)
		if err == nil {
			out, err = f(r, above)
		}
		return err
	})
	return out, err
}

// readCached is like read, for a result that the session may cache. leased returns what that
// depends on if the inode is inside.
func readCached[T any](
	ctx context.Context, s *Session, ino fs.Ino, mask uint32, f func(kv.Reader, *ancestor) (T, error), leased func(T) []fs.Change,
) (out T, err error) {
	err = s.host.ReadCached(ctx, func(r kv.Reader) ([]fs.Change, error) {
		above, err := s.locate(r, ino, mask)
		if err != nil {
			return nil, err
		}
		out, err = f(r, above)
		if above != nil {
			return above.leased, err
		}
		return leased(out), err
	})
	return out, err
}

// Lookup implements fs.Meta.
func (s *Session) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return readCached(ctx, s, dir, state.MayExec, func(r kv.Reader, above *ancestor) (fs.Attr, error) {
		switch {
		case above == nil:
			return state.Lookup(r, dir, name)
		case len(above.entries) > 0 && above.entries[0].Name == name:
			return above.entries[0].Attr, nil
		}
		return fs.Attr{}, fs.E("lookup", fs.KindNotFound, name, nil)
	}, func(a fs.Attr) []fs.Change { return []fs.Change{{Parent: dir, Name: name}, {Ino: a.Ino}} })
}

// GetAttr implements fs.Meta.
func (s *Session) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return readCached(ctx, s, ino, 0, func(r kv.Reader, above *ancestor) (fs.Attr, error) {
		if above != nil {
			return above.attr, nil
		}
		return state.GetAttr(r, ino)
	}, func(fs.Attr) []fs.Change { return []fs.Change{{Ino: ino}} })
}

// ReadDir implements fs.Meta.
func (s *Session) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return readCached(ctx, s, dir, state.MayRead|state.MayExec, func(r kv.Reader, above *ancestor) ([]fs.Dirent, error) {
		if above != nil {
			return above.list(after, limit), nil
		}
		return state.ReadDir(r, dir, after, limit)
	}, func(list []fs.Dirent) []fs.Change {
		leased := []fs.Change{{Ino: dir}}
		for i := range list {
			leased = append(leased, fs.Change{Parent: dir, Name: list[i].Name}, fs.Change{Ino: list[i].Attr.Ino})
		}
		return leased
	})
}

// Names implements fs.Meta.
func (s *Session) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return read(ctx, s, dir, state.MayRead, func(r kv.Reader, above *ancestor) ([]fs.Dirent, error) {
		if above != nil {
			return above.list(after, limit), nil
		}
		return state.Names(r, dir, after, limit)
	})
}

// Readlink implements fs.Meta.
func (s *Session) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return read(ctx, s, ino, 0, func(r kv.Reader, _ *ancestor) (string, error) { return state.Readlink(r, ino) })
}

// GetXattr implements fs.Meta. The quotas of an ancestor limit the folder too.
func (s *Session) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	var mask uint32
	if strings.HasPrefix(name, "user.") { // as in Linux, the others need no permission
		mask = state.MayRead
	}
	return read(ctx, s, ino, mask, func(r kv.Reader, above *ancestor) ([]byte, error) {
		if above != nil && name != fs.QuotaXattr {
			return nil, fs.E("getxattr", fs.KindNoAttr, name, nil)
		}
		return state.GetXattr(r, ino, name)
	})
}

// ListXattr implements fs.Meta.
func (s *Session) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	return read(ctx, s, ino, 0, func(r kv.Reader, above *ancestor) ([]string, error) {
		if above != nil {
			return nil, nil
		}
		return state.ListXattr(r, ino)
	})
}

// Extents implements fs.Meta.
func (s *Session) Extents(ctx context.Context, ino fs.Ino, off, length int64) (a fs.Attr, list []fs.Extent, err error) {
	err = s.host.Read(ctx, func(r kv.Reader) error {
		err := s.mayRead(r, ino, state.MayRead)
		if err == nil {
			a, list, err = state.Extents(r, ino, off, length)
		}
		return err
	})
	return a, list, err
}

// Path implements fs.Meta.
func (s *Session) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return read(ctx, s, ino, 0, func(r kv.Reader, above *ancestor) (string, error) {
		if above != nil {
			return state.Path(r, ino)
		}
		inside, err := state.Inside(r, s.scope.Folder, ino)
		if err != nil {
			return "", err
		}
		if !inside { // it is only open
			return "", errOutside
		}
		return state.PathInside(r, s.scope.Folder, ino)
	})
}
