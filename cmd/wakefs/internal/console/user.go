package console

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// A user is who has made a request: a person with an account, the holder of an access key, or with
// neither an administrator who has used a link. The exported methods are for templates.
type user struct {
	names
	account *account.User
	login   account.Token // of the account; zero with single sign-on
	key     *accesskey.Key
	session sessions.Session // for an account it is not stored, and only tells logins apart
	files   *userfs.FS
}

// sessionUser returns the holder of a key or, if that is nil, an administrator.
func (r *request) sessionUser(session sessions.Session, key *accesskey.Key) *user {
	s := r.s
	u := &user{names: s.newNames(r.Context()), key: key, session: session}
	u.files = &userfs.FS{Files: s.files, Clock: s.o.Clock, WithTimeout: s.withMetaTimeout}
	u.files.Accounts = sync.OnceValue(u.creds)
	u.files.IsHome = u.isHome
	if key == nil {
		u.files.Owner = s.o.Owner
	} else {
		u.files.Cred = key.Cred()
		u.files.Grants = func(name string) bool { return key.Grants(name) && s3.CheckBucket(name) == nil }
	}
	return u
}

// accountUser returns a person. Viewers and administrators reach the files as root.
func (r *request) accountUser(a *account.User, login account.Token) *user {
	u := r.sessionUser(sessions.Of("user "+a.Name, login.ID), nil)
	u.account, u.login = a, login
	if !u.Viewer() {
		u.files.Cred = a.Cred()
	}
	return u
}

func (u *user) has(need role) bool {
	switch need {
	case writer:
		return u.Writer()
	case author:
		return u.Author()
	case person:
		return u.Person()
	case viewer:
		return u.Viewer()
	case administrator:
		return u.Admin()
	}
	return true
}

func (u *user) hasRole(role account.Role) bool { return u.Person() && u.account.Role == role }

func (u *user) Person() bool { return u.account != nil }
func (u *user) Author() bool { return u.Writer() && u.Scripts() }

func (u *user) Admin() bool {
	byLink := u.account == nil && u.key == nil
	return byLink || u.hasRole(account.Administrator)
}

// Viewer reports whether the user sees everything, as viewers and administrators do.
func (u *user) Viewer() bool { return u.Admin() || u.hasRole(account.Viewer) }

func (u *user) Writer() bool {
	if u.key != nil {
		return !u.key.ReadOnly
	}
	return u.Admin() || u.hasRole(account.Member)
}

// Scripts reports whether the user's grant has the folder of the scripts, and with it their logs.
func (u *user) Scripts() bool { return u.key == nil || u.key.Grants(accesskey.ScriptBucket) }

// Is reports whether the user has the account with a name.
func (u *user) Is(name string) bool { return u.Person() && u.account.Name == name }

// ByProxy reports whether the login is a proxy's, which the console cannot end.
func (u *user) ByProxy() bool { return u.Person() && u.login == account.Token{} }

// Home returns the folder in which the user's files begin.
func (u *user) Home() string {
	if u.hasRole(account.Member) {
		return cmp.Or(u.account.Home, "/")
	}
	return "/"
}

func (u *user) Name() string {
	switch {
	case u.Person():
		return u.account.Name
	case u.key == nil:
		return "administrator"
	}
	return fmt.Sprintf("%s (uid %d)", u.key.Name, u.key.UID)
}

// owner returns the user whose functions this one sees, or nil for all.
func (u *user) owner() *uint32 {
	if u.Viewer() {
		return nil
	}
	return &u.files.Cred.UID
}

func (u *user) owns(uid uint32) bool { return u.Viewer() || u.files.Cred.UID == uid }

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
		if u.Viewer() {
			return false
		}
		own := e.Owner != nil && u.owns(*e.Owner)
		return !own || u.hides(e.Path) || slices.ContainsFunc(e.Paths, u.hides)
	})
	for i := range list {
		if e := &list[i]; !u.Scripts() {
			e.Wrote, e.Effects = slices.DeleteFunc(e.Wrote, u.hides), nil
			e.Error = u.withoutHidden(e.Error)
		}
		if !u.Viewer() {
			list[i].Node = ""
		}
	}
	return list
}

// events returns those of one of the user's functions that are within the grant, without the paths
// beyond it.
func (u *user) events(list []admin.Invocation) []admin.Invocation {
	list = slices.DeleteFunc(list, func(i admin.Invocation) bool { return u.hides(i.Event.Path) })
	for i := range list {
		for _, text := range []*string{&list[i].Postponed, &list[i].Error, &list[i].Output} {
			*text = u.withoutHidden(*text)
		}
	}
	return list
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
	if reason == "" || u.Viewer() {
		return reason
	}
	return "no node can run its programs at present; ask an administrator to allow them"
}

// quotedPath matches a path in free text, such as the error of a call.
var quotedPath = regexp.MustCompile(`"/(?:\\.|[^"\\])*"`)

// reason returns why an event waits, without the paths beyond the grant.
func (u *user) reason(r wait.Reason) string {
	if r.Cause == wait.Grant {
		return u.unrunnable(r.Detail)
	}
	if r.Path != "" && u.hides(r.Path) {
		r.Path = ""
	}

	// An error of the cluster may name nodes.
	switch {
	case u.Viewer():
	case r.Cause.OfCluster() || r.Cause == wait.Image:
		r.Detail = ""
	case !r.Cause.OfFile() && !quotedPath.MatchString(r.Detail):
		r.Detail, _, _ = strings.Cut(r.Detail, ": ")
	}
	r.Detail = u.withoutHidden(r.Detail)
	return r.Text()
}

// withoutHidden replaces the quoted paths in a text that are beyond the grant.
func (u *user) withoutHidden(text string) string {
	return quotedPath.ReplaceAllStringFunc(text, func(quoted string) string {
		if p, err := strconv.Unquote(quoted); err != nil || u.hides(p) {
			return "another file"
		}
		return quoted
	})
}
