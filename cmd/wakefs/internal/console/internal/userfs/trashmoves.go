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

// The trash has a file under the path that it had. If its folder has been renamed or moved since,
// the file belongs to the folder's new place: it is listed there, and restored there.

// movedFolders returns the value of fs.MovedXattr.
func (u *FS) movedFolders(ctx context.Context, ino fs.Ino) (moved fs.MovedFolders, err error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	value, err := u.Files.Meta().GetXattr(ctx, ino, fs.MovedXattr)
	if fs.KindOf(err) == fs.KindNoAttr || IsMissing(err) { // not a folder of the trash, or no trash
		return moved, nil
	}
	if err != nil {
		return moved, err
	}

	d := fs.Decoder{B: value}
	moved.Decode(&d)
	return moved, d.Err
}

// followMove returns the present place of a folder of the trash. That is k.Former unless it has
// moved to where the user could find it.
func (u *FS) followMove(ctx context.Context, k Kept) (string, error) {
	moved, err := u.movedFolders(ctx, k.Attr.Ino)
	now, hasMoved := moved.Now[strings.TrimPrefix(k.Path, Trash)]
	if !hasMoved || len(now) > MaxPath {
		return k.Former, err
	}

	// Each new name must be in a folder that the user may list. Else it may be a secret.
	_, err = u.Stat(ctx, now)
	for p := now; err == nil && !glob.Within(k.Former, p); p = path.Dir(p) {
		_, _, err = u.Names(ctx, path.Dir(p), "", 1)
	}
	if IsDenied(err) || IsMissing(err) {
		return k.Former, nil
	}
	return now, err
}

// findArrivals finds the folders of the trash that have moved to a path, below it or above it.
func (s *trashScan) findArrivals(top string) error {
	moved, err := s.movedFolders(s.ctx, fs.TrashIno)
	if err != nil {
		return err
	}
	s.moved = moved.Now
	s.Stopped = moved.Incomplete

	for _, kept := range slices.Sorted(maps.Keys(s.moved)) {
		now := s.moved[kept]
		if !glob.Within(now, top) && !glob.Within(top, now) {
			continue
		}
		if s.left <= 0 {
			s.Stopped = true
			break
		}

		k, hasMoved, err := s.statMoved(Trash + kept)
		if err != nil {
			return err
		}
		if hasMoved {
			s.arrivals = append(s.arrivals, k)
		}
	}
	return nil
}

// statMoved is StatKept for a folder that has moved to where the user could find it.
func (s *trashScan) statMoved(p string) (k Kept, hasMoved bool, err error) {
	now, hasMoved := s.moved[strings.TrimPrefix(p, Trash)]
	if !hasMoved {
		return k, false, nil
	}

	s.left -= requestCost * Budget(strings.Count(p, "/"))
	k, err = s.StatKept(s.ctx, p)
	if IsDenied(err) || IsMissing(err) {
		return k, false, nil
	}
	return k, k.Former == now, err
}

// compareArrivals queues the arrivals below a path.
func (s *trashScan) compareArrivals(top string) error {
	for _, k := range s.arrivals {
		if glob.Within(top, k.Former) {
			continue
		}
		a, err := s.resolve(k.Former)
		if err == nil {
			err = s.compare(k.Entry, Entry{k.Former, a})
		}
		if err != nil && !IsMissing(err) {
			return err
		}
	}
	return nil
}
