package api

import (
	"context"
	"encoding/json"
	"errors"
	"path"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

const (
	homeParent = "/home"
	maxHome    = 255 // bytes of the path
)

// homes makes the home folders of users.
type homes struct {
	files  *client.Client
	owner  fs.Cred // of the folders above them
	quotas call
	clock  func() int64
}

// cleanHome checks and cleans the path of a home folder, if there is one.
func cleanHome(home *string) error {
	if home == nil || *home == "" {
		return nil
	}
	*home = path.Clean(*home)
	top, _, _ := strings.Cut(strings.TrimPrefix(*home, "/"), "/")
	inPresent := path.IsAbs(*home) && top != "" && top != fs.PastName
	if !inPresent || len(*home) > maxHome || !utf8.ValidString(*home) {
		return fs.Errorf("", fs.KindInvalid, "", "%.70q cannot be a home folder; "+
			"give a path of up to %d bytes from the root, such as /home/ada", *home, maxHome)
	}
	return nil
}

// provide makes a user's home folder unless it exists, and sets its quota unless that is nil.
func (h *homes) provide(ctx context.Context, u *account.User, home string, quota *int64) error {
	if home == "" {
		if quota != nil {
			return fs.Errorf("", fs.KindInvalid, "", "a quota needs a home folder; give %s one", u.Name)
		}
		return nil
	}
	if err := h.checkWay(ctx, u, home); err != nil {
		return err
	}
	a, err := h.files.Resolve(ctx, home, false)
	switch {
	case fs.KindOf(err) == fs.KindNotFound:
		return h.create(ctx, u, home, quota)
	case err != nil:
		return err
	case !a.IsDir():
		return fs.Errorf("", fs.KindInvalid, "", "%s is not a folder; choose another home", home)
	case a.UID != u.UID:
		return fs.Errorf("", fs.KindInvalid, "", "%s exists and belongs to user ID %d; "+
			"add the user with that ID, or choose another home folder", home, a.UID)
	}
	return h.limit(ctx, home, quota)
}

// checkWay returns an error if the user may not enter one of the folders above a home.
func (h *homes) checkWay(ctx context.Context, u *account.User, home string) error {
	const search = 1
	for dir := path.Dir(home); dir != "/"; dir = path.Dir(dir) {
		a, err := h.files.Resolve(ctx, dir, false)
		if fs.KindOf(err) == fs.KindNotFound {
			continue
		} else if err != nil {
			return err
		}
		list, err := acl.Read(ctx, h.files.Meta(), &a, acl.Access)
		if err != nil {
			return err
		}
		if !a.IsDir() || !list.Permits(&a, new(u.Cred()), search) {
			return fs.Errorf("", fs.KindInvalid, "", "%s may not enter %s; "+
				"change its permissions, or choose another home folder", u.Name, dir)
		}
	}
	return nil
}

// create makes a folder that only the user may enter. By its default ACL, what is made in it stays
// private when a colleague may pass through to a shared folder, and the user may use what others
// make there, such as root's functions.
func (h *homes) create(ctx context.Context, u *account.User, home string, quota *int64) error {
	const private = 0o700
	root, name := &fs.Cred{}, path.Base(home)
	parent, err := h.files.MkdirAll(ctx, &h.owner, path.Dir(home), 0o755)
	if err != nil {
		return err
	}
	dir, err := h.files.Make(ctx, root, &fs.Create{Parent: parent.Ino, Name: name, Mode: fs.ModeDir | private})
	if err != nil {
		return err
	}
	inherited := acl.FromMode(private).With(acl.Entry{Tag: acl.NamedUser, ID: u.UID, Perm: 7})
	err = h.commit(ctx,
		&fs.SetXattr{Ino: dir.Ino, Name: acl.Access, Value: acl.FromMode(private).Bytes()},
		&fs.SetXattr{Ino: dir.Ino, Name: acl.Default, Value: inherited.Bytes()},
		&fs.SetAttr{Ino: dir.Ino, Set: fs.SetUID | fs.SetGID, UID: u.UID, GID: u.GIDs[0]})
	if err == nil {
		err = h.limit(ctx, home, quota)
	}
	if err != nil {
		return errors.Join(err, h.commit(ctx, &fs.Unlink{Parent: parent.Ino, Name: name, Dir: true}))
	}
	return nil
}

func (h *homes) commit(ctx context.Context, ops ...fs.Op) error {
	_, err := h.files.Meta().Propose(ctx, &fs.Tx{Time: h.clock(), Ops: ops}, fs.Committed)
	return err
}

func (h *homes) limit(ctx context.Context, home string, quota *int64) error {
	if quota == nil {
		return nil
	}
	request, err := json.Marshal(admin.QuotaRequest{Path: []byte(home), MaxBytes: quota})
	if err != nil {
		return err
	}
	_, err = h.quotas(ctx, request)
	return err
}

// carriedQuota returns the size limit of a user's former home, for the next home. It returns nil if
// the former home has no such limit, or if the next has its own.
func (h *homes) carriedQuota(ctx context.Context, former, next string) (*int64, error) {
	if former == "" || next == "" {
		return nil, nil
	}
	response, err := h.quotas(ctx, []byte("{}"))
	if err != nil {
		return nil, err
	}
	var list []admin.Quota
	if err := json.Unmarshal(response, &list); err != nil {
		return nil, err
	}

	limits := map[string]int64{}
	for _, q := range list {
		limits[q.Path] = q.MaxBytes
	}
	if limits[former] == 0 || limits[next] != 0 {
		return nil, nil
	}
	return new(limits[former]), nil
}
