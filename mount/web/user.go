package web

import (
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/web/internal/sessions"
	"github.com/wakefs/wakefs/mount/web/internal/userfs"
)

// A user is who has made a request. The exported methods are for templates.
type user struct {
	session sessions.Session
	key     *accesskey.Key // nil for an administrator
	files   *userfs.FS
}

func (s *Server) newUser(session sessions.Session, key *accesskey.Key) *user {
	u := &user{session, key, &userfs.FS{Files: s.files, Clock: s.o.Clock, WithTimeout: s.withMetaTimeout}}
	if key == nil {
		u.files.Owner = s.o.Owner
	} else {
		u.files.Cred = key.Cred()
		u.files.Grants = func(name string) bool { return key.Grants(name) && s3.CheckBucket(name) == nil }
	}
	return u
}

func (u *user) role() role {
	switch {
	case u.key == nil:
		return administrator
	case u.key.ReadOnly:
		return reader
	case u.Scripts():
		return author
	}
	return writer
}

func (u *user) Admin() bool  { return u.role() >= administrator }
func (u *user) Author() bool { return u.role() >= author }
func (u *user) Writer() bool { return u.role() >= writer }

// Viewer reports whether the user sees everything, as viewers and administrators do.
func (u *user) Viewer() bool { return u.Admin() }

// Scripts reports whether the user's grant has the folder of the scripts, and with it their logs.
func (u *user) Scripts() bool { return u.key == nil || u.key.Grants(accesskey.ScriptBucket) }

func (u *user) Name() string {
	if u.key == nil {
		return "administrator"
	}
	return fmt.Sprintf("%s (uid %d)", u.key.Name, u.key.UID)
}

// owner returns the user whose functions this one sees, or nil for all.
func (u *user) owner() *uint32 {
	if u.key == nil {
		return nil
	}
	return &u.key.UID
}

func (u *user) owns(uid uint32) bool { return u.key == nil || u.key.UID == uid }

// sees reports whether the user may learn what one of their functions has done at a path. A call
// without a path may have been anywhere.
func (u *user) sees(p string) bool {
	switch {
	case u.Scripts():
		return true
	case p == "":
		return u.key.AllBuckets
	}
	return u.files.Granted(p)
}

func (u *user) hides(p string) bool { return !u.sees(p) }

// entries returns those that the user may see, without the paths beyond the grant.
func (u *user) entries(list []admin.Entry) []admin.Entry {
	list = slices.DeleteFunc(list, func(e admin.Entry) bool {
		if u.key == nil {
			return false
		}
		own := e.Owner != nil && u.owns(*e.Owner)
		return !own || u.hides(e.Path) || slices.ContainsFunc(e.Paths, u.hides)
	})
	for i := range list {
		if e := &list[i]; !u.Scripts() {
			e.Wrote, e.Effects = slices.DeleteFunc(e.Wrote, u.hides), nil
		}
		if !u.Admin() {
			list[i].Node = ""
		}
	}
	return list
}

// events returns those of one of the user's functions that are within the grant.
func (u *user) events(list []admin.Invocation) []admin.Invocation {
	return slices.DeleteFunc(list, func(i admin.Invocation) bool { return u.hides(i.Event.Path) })
}

// functions returns copies of the user's functions, without the paths beyond the grant.
func (u *user) functions(all []admin.Activity) (own []admin.Activity) {
	for _, a := range all {
		if !u.owns(a.Owner) {
			continue
		}
		if u.hides(a.Last) {
			a.Last = ""
		}
		a.Outputs = slices.DeleteFunc(slices.Clone(a.Outputs), func(o admin.Output) bool { return u.hides(o.Last) })
		a.Unrunnable = u.unrunnable(a.Unrunnable)
		own = append(own, a)
	}
	return own
}

// unrunnable keeps the names of nodes from those who are not administrators.
func (u *user) unrunnable(reason string) string {
	if reason == "" || u.Admin() {
		return reason
	}
	return "no node can run its programs at present; ask an administrator to allow them"
}

// UserName returns the name of a user ID, or the number if it has none.
func (u *user) UserName(uid uint32) string { return fmt.Sprint(uid) }

// GroupName returns the name of a group ID, or the number if it has none.
func (u *user) GroupName(gid uint32) string { return fmt.Sprint(gid) }
