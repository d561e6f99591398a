package userfs

import (
	"context"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// How many entries a search for shared paths looks at: in one folder, and in all.
const (
	maxSharedInFolder = 2000
	maxSharedInAll    = 20_000
)

// maxOtherFolders is how many folders the search enters besides the homes and the passages.
const maxOtherFolders = 200

// Shared is a path of another owner whose ACL names a user or one of her groups, or a folder that
// she owns outside her home.
type Shared struct {
	Path     string
	Attr     fs.Attr
	Writable bool
}

// SharedWith returns what is shared with a user in the root, in the given folders and behind
// passages, which the user cannot list. The folders must include those above them. It also returns
// the folders there that she owns, such as the home of somebody who has left. Then it searches some
// other folders, the highest first, for such as /teams/office; complete is not about those.
func (u *FS) SharedWith(ctx context.Context, cred fs.Cred, folders map[string]bool) (found []Shared, complete bool, err error) {
	root := Shared{Path: "/", Attr: fs.Attr{Ino: fs.RootIno}}
	return u.findShared(ctx, cred, root, folders, func(list acl.List) bool { return namesUser(list, &cred) })
}

// sharedBehind returns what is shared with a colleague herself below a folder that she may pass.
func (u *FS) sharedBehind(ctx context.Context, dir Entry, c Colleague) (found []Shared, complete bool, err error) {
	return u.findShared(ctx, c.cred, Shared{Path: dir.Path, Attr: dir.Attr}, nil, c.isNamedIn)
}

// findShared searches below top, breadth first, for the ACLs that names accepts. If folders is nil,
// top is a passage. It lists as root, but enters only what cred may, and returns only what cred may
// read.
func (u *FS) findShared(
	ctx context.Context, cred fs.Cred, top Shared, folders map[string]bool, names func(acl.List) bool,
) (found []Shared, complete bool, err error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	type place struct {
		Shared
		behindPassage bool
		isOther       bool // it is none of those that must be searched
	}
	m := u.Files.Meta()
	seen := 0
	complete = true
	var others []place
	room := maxOtherFolders
	for queue := []place{{top, folders == nil, false}}; len(queue)+len(others) > 0; queue = queue[1:] {
		if len(queue) == 0 {
			queue = others
			others = nil
		}
		dir := queue[0]
		if seen >= maxSharedInAll {
			return found, complete && dir.isOther, nil
		}
		page, err := m.ReadDir(ctx, dir.Attr.Ino, "", maxSharedInFolder)
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return nil, false, err
		}
		seen += len(page)
		complete = complete && (dir.isOther || len(page) < maxSharedInFolder)
		for _, e := range page {
			isOwn := e.Attr.UID == cred.UID
			isOwnFolder := isOwn && e.Attr.IsDir() && folders != nil && !dir.isOther
			if !isOwnFolder && (isOwn || e.Attr.Mode&0o077 == 0) {
				continue
			}
			list, err := accessList(ctx, m, &e.Attr)
			if err != nil && fs.KindOf(err) != fs.KindNotFound {
				return nil, false, err
			}
			s := Shared{path.Join(dir.Path, e.Name), e.Attr, list.Permits(&e.Attr, &cred, PermWrite)}
			named := isOwnFolder || names(list)
			behindPassage := named || dir.behindPassage
			enters := e.Attr.IsDir() && list.Permits(&e.Attr, &cred, PermSearch)
			mayHideShares := behindPassage || folders[s.Path]
			switch {
			case named && list.Permits(&e.Attr, &cred, PermRead):
				found = append(found, s)
			case enters && mayHideShares:
				queue = append(queue, place{s, behindPassage, dir.isOther})
			case enters && room > 0:
				room--
				others = append(others, place{s, false, true})
			}
		}
	}
	return found, complete, nil
}

func namesUser(list acl.List, cred *fs.Cred) bool {
	return slices.ContainsFunc(list, func(e acl.Entry) bool {
		isUser := e.Tag == acl.NamedUser && e.ID == cred.UID
		isGroup := e.Tag == acl.NamedGroup && cred.Member(e.ID)
		return isUser || isGroup
	})
}
