package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// Each closed folder above a shared path gets a passage: an entry that allows only to search it.
// A folder with a passage is sealed, so that the guest reaches nothing beside her way; see seal.go.

// A Passage is what sharing a path opens above it.
type Passage struct {
	Folders []string // that are sealed and get the colleague's passage, from the top
	// Exposed are the paths beside the way that no seal can close. The colleague could then use
	// them by guessing their names.
	Exposed Exposed
}

// PassageTo returns what Share would open, or the error for which it would fail.
func (u *FS) PassageTo(ctx context.Context, p string, c Colleague) (Passage, error) {
	if err := u.checkDecides(ctx, p); err != nil {
		return Passage{}, err
	}
	return u.PassageAbove(ctx, p, c)
}

// PassageAbove is like PassageTo for a path that need not exist.
func (u *FS) PassageAbove(ctx context.Context, p string, c Colleague) (way Passage, err error) {
	var folders []string
	for dir := p; dir != "/"; {
		dir = path.Dir(dir)
		folders = append(folders, dir)
	}
	var above *acl.Seal // of the parent, if Share will seal that
	reaches := true     // the colleague can pass all folders so far today
	for _, dir := range slices.Backward(folders) {
		a, list, err := u.Permissions(ctx, dir)
		if err != nil {
			return way, err
		}
		reaches = reaches && list.Permits(&a, &c.cred, PermSearch)
		if above != nil && isSealable(&a) {
			list = above.Entry(&a, list)
			a.Mode = a.Mode&^fs.ModePerm | list.Mode()
		}
		above = nil
		if !c.needsPassage(&a, list) {
			continue
		}
		decides, err := u.Decides(ctx, dir)
		if err != nil {
			return way, err
		}
		if !decides {
			if list.Permits(&a, &c.cred, PermSearch) {
				continue
			}
			return way, fs.Errorf("", fs.KindPermission, dir,
				"your colleague may not enter it; ask its owner to share it")
		}
		way.Folders = append(way.Folders, dir)
		above = acl.NewSeal(&a, list, u.account)
		if reaches && slices.ContainsFunc(list, c.isPassage) {
			continue // nothing opens that is not open today
		}
		err = u.Each(ctx, Entry{dir, a}, func(e Entry) error {
			if e.Path == p {
				return nil
			}
			exposed, err := u.staysOpen(ctx, &e.Attr, above, c, reaches)
			if exposed {
				way.Exposed.add(e.Path)
			}
			return err
		})
		if err != nil {
			return way, err
		}
	}
	return way, nil
}

// needsPassage reports whether a folder on the way to a share must have the colleague's passage. A
// user whom only a team admits gets one too, so that her share outlasts her membership.
func (c Colleague) needsPassage(dir *fs.Attr, list acl.List) bool {
	if dir.UID == c.cred.UID {
		return false
	}
	if slices.ContainsFunc(list, c.isPassage) || !list.Permits(dir, &c.cred, PermSearch) {
		return true
	}
	withoutTeams := fs.Cred{UID: c.cred.UID, GID: c.cred.GID}
	return c.hasOwnGroup && !list.Permits(dir, &withoutTeams, PermSearch)
}

// staysOpen reports whether an entry admits a guest after the seal of its folder. If the guest can
// enter the folder today, it counts only what admits everybody.
func (u *FS) staysOpen(ctx context.Context, a *fs.Attr, seal *acl.Seal, guest Colleague, enters bool) (bool, error) {
	if a.Mode&fs.ModeType == fs.ModeSymlink || a.Mode&0o077 == 0 {
		return false, nil
	}
	list, err := u.listOf(ctx, a)
	if IsMissing(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if isSealable(a) {
		list = seal.Entry(a, list)
	}
	if enters {
		return list.Mode()&7 != 0, nil
	}
	list = guest.withoutOwnPassage(list)
	sealed := fs.Attr{UID: a.UID, GID: a.GID, Mode: list.Mode()}
	permits := func(perm uint32) bool { return list.Permits(&sealed, &guest.cred, perm) }
	return slices.ContainsFunc([]uint32{PermRead, PermWrite, PermSearch}, permits), nil
}

// openPassage seals each folder of a way, and then lets the colleague pass through it.
func (u *FS) openPassage(ctx context.Context, way Passage, c Colleague) error {
	for _, dir := range way.Folders {
		sealed, err := u.seal(ctx, dir)
		if err != nil {
			return err
		}
		var changed bool
		_, err = u.editDecided(ctx, dir, func(o *op, a *fs.Attr) error {
			changed = a.Version != sealed.Version
			return editACL(c.withPassage)(o, a)
		})
		if err != nil {
			return err
		}
		if !changed {
			continue
		}
		// A move into the folder may have come after the seal, and before the passage.
		if _, err := u.seal(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

// closePassage removes a colleague's passage from a folder, if it leads to nothing.
func (u *FS) closePassage(ctx context.Context, dir string, c Colleague) error {
	a, list, err := u.Permissions(ctx, dir)
	if err != nil || !slices.ContainsFunc(list, c.isPassage) {
		return err
	}
	if decides, err := u.Decides(ctx, dir); !decides {
		return err
	}
	others, complete, err := u.sharedBehind(ctx, Entry{dir, a}, c)
	if err != nil {
		return err
	}
	if len(others) > 0 || !complete {
		return nil
	}
	_, err = u.editDecided(ctx, dir, editACL(c.withoutOwnPassage))
	return err
}
