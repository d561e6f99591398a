package uploadlink

import (
	"context"
	"crypto/rand"
	"errors"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

// listNote has the IDs of all links, oldest first.
const listNote = "upload links"

// Limits of the number of links. Each list reads all of them.
const (
	maxLinks    = 2000
	maxOwnLinks = 500 // of one user ID
)

const idLength = 8

// A listing is all links at one time.
type listing struct {
	records []*record
	users   *account.Directory
	stored  []byte // listNote
}

func (s *Store) readAll(ctx context.Context) (l listing, err error) {
	if l.stored, err = s.cfg.Files.Meta().Note(ctx, listNote); err != nil {
		return l, err
	}
	for id := range strings.FieldsSeq(string(l.stored)) {
		r, err := s.read(ctx, id)
		if err != nil {
			return l, err
		}
		if r != nil { // else it has just been removed
			l.records = append(l.records, r)
		}
	}

	l.users, err = s.cfg.Users.Current(ctx) // after the links, so that it has the users of all
	return l, err
}

// change stores the list that edit returns, and drops the links that it lacks. edit gets the links
// that have not ended with their users, may add to the Tx, and is called again after a conflict.
func (s *Store) change(ctx context.Context, edit func(*fs.Tx, []*record) ([]*record, error)) error {
	for {
		l, err := s.readAll(ctx)
		if err != nil {
			return err
		}
		tx := new(fs.Tx)
		kept, err := edit(tx, slices.DeleteFunc(slices.Clone(l.records), func(r *record) bool {
			return r.hasEnded(r.userIn(l.users))
		}))
		if err != nil {
			return err
		}

		if err := l.replace(tx, kept); err != nil {
			return err
		}
		if _, err := s.cfg.Files.Meta().Propose(ctx, tx, fs.Committed); fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}

// replace adds to a Tx what leaves exactly the links in kept.
func (l *listing) replace(tx *fs.Tx, kept []*record) error {
	for _, r := range l.records {
		if !slices.Contains(kept, r) {
			tx.Ops = append(tx.Ops, r.drop())
		}
	}

	var ids []string
	for _, r := range kept {
		ids = append(ids, r.ID)
		if r.stored != nil {
			continue
		}
		put, err := r.put()
		if err != nil {
			return err
		}
		tx.Ops = append(tx.Ops, put)
	}
	tx.Ops = append(tx.Ops, &fs.PutNote{Name: listNote, Old: l.stored, Value: []byte(strings.Join(ids, " "))})
	return nil
}

// List returns the links, oldest first.
func (s *Store) List(ctx context.Context) (list []admin.UploadLink, err error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	l, err := s.readAll(ctx)
	if err != nil {
		return nil, err
	}

	for _, r := range l.records {
		u := r.userIn(l.users)
		if r.hasEnded(u) {
			continue
		}
		link, _, err := s.locate(ctx, r, u)
		if err != nil {
			return nil, err
		}
		list = append(list, link)
	}
	return list, nil
}

// Remove removes a link. No file arrives through it after that, not even one that is on its way.
func (s *Store) Remove(ctx context.Context, id string) (removed admin.UploadLink, err error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()

	err = s.change(ctx, func(_ *fs.Tx, all []*record) ([]*record, error) {
		i := slices.IndexFunc(all, func(r *record) bool { return r.ID == id })
		if i < 0 {
			return nil, fs.Errorf("", fs.KindNotFound, "", "there is no upload link %q; see the list of links", id)
		}
		removed = all[i].describe(nil)
		_, p, err := s.findFolder(ctx, all[i])
		if err == nil {
			removed.Folder = p
		} else if fs.KindOf(err) != fs.KindNotFound {
			return nil, err
		}
		return slices.Delete(all, i, i+1), nil
	})
	return removed, err
}

// Add makes a link, and returns it with its URL.
func (s *Store) Add(ctx context.Context, q admin.LinkRequest) (admin.UploadLink, error) {
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	if q.Life <= 0 || q.MaxBytes <= 0 || q.MaxFiles <= 0 {
		return admin.UploadLink{}, invalid("a link needs an expiry, and limits on its bytes and files")
	}

	now, secret := time.Now().UTC().Truncate(time.Second), strings.ToLower(rand.Text())
	r := &record{Secret: digest(secret), UploadLink: admin.UploadLink{
		Folder: path.Clean(string(q.Folder)), Created: now, Expires: now.Add(q.Life),
		MaxBytes: q.MaxBytes, MaxFiles: q.MaxFiles,
	}}
	u, err := s.prepare(ctx, r, &q)
	if err != nil {
		return admin.UploadLink{}, err
	}

	err = s.change(ctx, func(tx *fs.Tx, all []*record) ([]*record, error) {
		r.ID = strings.ToLower(rand.Text()[:idLength]) // one that is taken conflicts
		all, err := makeRoom(all, r.UID)
		if err != nil {
			return nil, err
		}
		dir, err := s.folder(ctx, r.Folder, u, false)
		if err != nil {
			return nil, err
		}
		return append(all, r), s.anchorFolder(ctx, tx, r, &dir)
	})
	if err != nil {
		return admin.UploadLink{}, err
	}

	l := r.describe(u)
	l.URL = s.cfg.URL + admin.LinkRoute + r.ID + "-" + secret
	return l, nil
}

// makeRoom returns an error unless a user can have one more link. If need be, it drops the links
// that have expired.
func makeRoom(all []*record, uid uint32) ([]*record, error) {
	if checkRoom(all, uid) != nil {
		all = slices.DeleteFunc(all, func(r *record) bool { return r.describe(nil).State == admin.LinkExpired })
	}
	return all, checkRoom(all, uid)
}

func checkRoom(all []*record, uid uint32) error {
	own := slices.DeleteFunc(slices.Clone(all), func(r *record) bool { return r.UID != uid })
	switch {
	case len(own) >= maxOwnLinks:
		return invalid("this user has %d upload links already; remove some", maxOwnLinks)
	case len(all) >= maxLinks:
		return invalid("there are %d upload links already; remove some", maxLinks)
	}
	return nil
}

// prepare gives a new link its user, and checks that she can add files to its folder. It returns
// her account, or nil if she has none.
func (s *Store) prepare(ctx context.Context, r *record, q *admin.LinkRequest) (u *account.User, err error) {
	if !path.IsAbs(r.Folder) || r.Folder == "/" || !utf8.ValidString(r.Folder) {
		return nil, invalid("%.70q cannot have a link; name a folder below /, in UTF-8", r.Folder)
	}
	if q.User != "" {
		if u, err = s.cfg.Users.Get(ctx, q.User); err != nil {
			return nil, err
		}
		if err := checkUser(u); err != nil {
			return nil, err
		}
	}

	dir, err := s.folder(ctx, r.Folder, u, q.Create)
	if err != nil {
		return nil, err
	}
	if u == nil {
		if u, err = s.ownerOf(ctx, &dir); err != nil {
			return nil, err
		}
	}

	r.UID = dir.UID
	r.GID = dir.GID
	if u != nil {
		r.User = u.Name
		r.UID = u.UID
		r.Account = accountDigest(u)
	}
	err = s.filesOf(r, u).CheckDepositFolder(ctx, r.Folder)
	if kind := fs.KindOf(err); kind == fs.KindAccess || kind == fs.KindPermission {
		return nil, fs.Errorf("", fs.KindAccess, r.Folder,
			"%s may not add files there; give the folder to user ID %d, or share it with that user", r.Who(), r.UID)
	}
	return u, err
}

// ownerOf returns the account of a folder's owner, or nil.
func (s *Store) ownerOf(ctx context.Context, dir *fs.Attr) (*account.User, error) {
	d, err := s.cfg.Users.Current(ctx)
	if err != nil {
		return nil, err
	}
	if u := d.WithUID(dir.UID); u != nil {
		return u, checkUser(u)
	}
	return nil, nil
}

func checkUser(u *account.User) error {
	if u.Role == account.Viewer {
		return invalid("%s is a viewer, and can add no files; name another user", u.Name)
	}
	return u.CheckActive()
}

// folder returns the attributes of a link's folder. If create is set, a missing one is made for u,
// or without her for the node's user.
func (s *Store) folder(ctx context.Context, p string, u *account.User, create bool) (fs.Attr, error) {
	root := s.filesAs(fs.Cred{}, s.cfg.Owner)
	dir, err := root.Stat(ctx, p)
	if fs.KindOf(err) == fs.KindNotFound && create {
		if err := s.createFolder(ctx, p, u); err != nil {
			return dir, err
		}
		dir, err = root.Stat(ctx, p)
	}

	if fs.KindOf(err) == fs.KindNotDir || err == nil && !dir.IsDir() {
		return dir, invalid("%s is not a folder, or a symbolic link leads there; name the folder itself", p)
	}
	return dir, err
}

func (s *Store) createFolder(ctx context.Context, p string, u *account.User) error {
	root := s.filesAs(fs.Cred{}, s.cfg.Owner)
	above := path.Dir(p)
	for above != "/" {
		_, err := root.Stat(ctx, above)
		if fs.KindOf(err) != fs.KindNotFound {
			break // MkdirAll reports any other error
		}
		above = path.Dir(above)
	}
	if err := root.CheckDepositFolder(ctx, above); errors.Is(err, userfs.ErrScripts) {
		return err
	}

	if err := root.MkdirAll(ctx, path.Dir(p)); err != nil {
		return err
	}
	if u != nil {
		root.Owner = u.Cred()
	}
	return root.MkdirAll(ctx, p)
}

func invalid(format string, args ...any) error {
	return fs.Errorf("", fs.KindInvalid, "", format, args...)
}
