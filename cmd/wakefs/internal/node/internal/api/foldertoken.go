package api

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/script"
)

// tokenForFolder makes a token for one folder.
func (h *tokenHandlers) tokenForFolder(ctx context.Context, q admin.TokenRequest) (admin.Token, error) {
	dir, err := h.findFolder(ctx, &q)
	if err != nil {
		return admin.Token{}, err
	}
	user, err := h.findUser(ctx, &q, &dir)
	if err != nil {
		return admin.Token{}, err
	}

	var t admin.Token
	if t.Warning, err = h.warnOfClosedFolders(ctx, &q, &user); err != nil {
		return t, err
	}
	t.Text, t.Member, err = h.trust.TokenForFolder(ctx, q.Expires, q.Terms, dir.Ino, user)
	return t, err
}

// warnOfClosedFolders says so if a token's user may not reach its folder, or not use it.
func (h *tokenHandlers) warnOfClosedFolders(ctx context.Context, q *admin.TokenRequest, user *fs.Cred) (warning string, _ error) {
	const search, write = 1, 2
	for p := q.Folder; ; p = path.Dir(p) {
		dir, err := h.files.Resolve(ctx, p, true)
		if err != nil {
			return "", err
		}
		list, err := acl.Read(ctx, h.session, &dir, acl.Access)
		switch {
		case err != nil:
			return "", err
		case dir.UID != user.UID && !list.Permits(&dir, user, search):
			warning = fmt.Sprintf("User %d may not enter %s, so the machine cannot either. To allow it, run "+
				"setfacl -m u:%[1]d:x on that folder, in a mount.", user.UID, p)
		case p == q.Folder && !q.ReadOnly && !list.Permits(&dir, user, write):
			warning = fmt.Sprintf("User %d may not create files in %s. To allow it, run "+
				"setfacl -m u:%[1]d:rwx on that folder, in a mount.", user.UID, p)
		}
		if p == "/" {
			return warning, nil
		}
	}
}

// findFolder returns the folder of a request, and cleans its path.
func (h *tokenHandlers) findFolder(ctx context.Context, q *admin.TokenRequest) (fs.Attr, error) {
	refuse := func(kind fs.Kind, why string) (fs.Attr, error) {
		return fs.Attr{}, fs.Errorf("token", kind, q.Folder, "%s", why)
	}
	q.Folder = path.Clean("/" + q.Folder)
	dir, err := h.files.Resolve(ctx, q.Folder, true)
	switch {
	case fs.KindOf(err) == fs.KindNotFound:
		return refuse(fs.KindNotFound, "create the folder first, and give its path without the mount point")
	case err != nil:
		return dir, err
	case !dir.IsDir():
		return refuse(fs.KindInvalid, "that is a file; name a folder")
	case dir.Ino.IsPast():
		return refuse(fs.KindInvalid, "a token needs a folder that is not in /"+fs.PastName)
	case dir.Ino == fs.RootIno:
		return refuse(fs.KindInvalid, "for the whole file system, make a token without a folder")
	}
	real, err := h.session.Path(ctx, dir.Ino)
	if err != nil {
		return dir, err
	}
	if real != q.Folder { // whoever has made the link would choose the folder
		return refuse(fs.KindInvalid, "a symbolic link leads from there to "+real+"; if you mean that folder, name it")
	}

	scripts, searched, err := h.findScripts(ctx)
	if err != nil {
		return dir, err
	}
	amongScripts := scripts != "" && script.Within(q.Folder, scripts)
	if amongScripts || slices.Contains(searched, q.Folder) {
		return refuse(fs.KindInvalid, "a machine that can save functions can reach other folders; choose another folder")
	}
	return dir, nil
}

// maxLinks bounds the symbolic links that are followed for one path, as in Linux.
const maxLinks = 40

// findScripts follows fs.ScriptDir through any symbolic links, as the metadata does for each change
// by a token's machine. It returns the directory at the end, or "" if there is none, and those in
// which it has looked up a name.
func (h *tokenHandlers) findScripts(ctx context.Context) (dir string, searched []string, err error) {
	dir = "/"
	for rest, links := fs.ScriptDir, 0; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		searched = append(searched, dir)

		a, err := h.files.Resolve(ctx, path.Join(dir, name), false)
		switch {
		case err != nil && fs.KindOf(err) != fs.KindNotFound:
			return "", nil, err
		case err == nil && a.IsDir():
			dir = path.Join(dir, name)
			continue
		case err != nil || a.Mode&fs.ModeType != fs.ModeSymlink || links == maxLinks:
			return "", searched, nil
		}

		target, err := h.session.Readlink(ctx, a.Ino)
		if err != nil {
			return "", nil, err
		}
		links++
		rest = target + "/" + rest
		if path.IsAbs(target) {
			dir = "/"
		}
	}
	return dir, searched, nil
}

// findUser returns the user of a request, or else the owner of its folder.
func (h *tokenHandlers) findUser(ctx context.Context, q *admin.TokenRequest, dir *fs.Attr) (fs.Cred, error) {
	who := q.User
	if who == "" {
		who = strconv.FormatUint(uint64(dir.UID), 10)
	}
	accounts, err := h.users.Current(ctx)
	if err != nil {
		return fs.Cred{}, err
	}

	uid, gids, err := accesskey.ParseIdentity(who)
	for _, u := range accounts.Users {
		if isNamed := err != nil && u.Name == account.Fold(who); isNamed || (err == nil && u.UID == uid) {
			uid, gids, err = u.UID, u.GIDs, nil
		}
	}
	isSuspended := func(u *account.User) bool { return u.UID == uid && u.Suspended }
	switch {
	case err != nil:
		return fs.Cred{}, fs.Errorf("token", fs.KindInvalid, "", "user %s: %w; need USER or UID[:GID[:GID…]]", who, err)
	case slices.ContainsFunc(accounts.Users, isSuspended):
		return fs.Cred{}, fs.Errorf("token", fs.KindInvalid, "",
			"the account with the user ID %d is suspended; resume it first, or name another user", uid)
	case uid == 0 && q.User == "":
		return fs.Cred{}, fs.Errorf("token", fs.KindInvalid, q.Folder,
			"the folder belongs to root, as whom the machine cannot act; give it to a user with chown, or name a user")
	case uid == 0:
		return fs.Cred{}, fs.Errorf("token", fs.KindInvalid, "",
			"the machine cannot act as root, whose symbolic links lead functions out of the folder; name another user")
	}
	return fs.Cred{UID: uid, GID: gids[0], Groups: gids[1:]}, nil
}
