package console

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/hold"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

var errNoLogin = refusal{http.StatusUnauthorized, errors.New("your login has ended; log in again")}

var errSuspended = forbidden("your account is suspended; ask an administrator")

var errHeld = refusal{http.StatusForbidden, hold.ErrHeld}

// The cookies. One has the login. The other marks a browser that has had one, and outlasts it.
const loginCookie, browserCookie = "wakefs", "wakefs-browser"

// cookieName includes the port, because browsers share cookies among the ports of a host.
func (r *request) cookieName(kind string) string {
	_, port, _ := net.SplitHostPort(r.Host) // empty if it is the default
	return kind + port
}

func (r *request) cookie(kind string) string {
	c, err := r.Cookie(r.cookieName(kind))
	if err != nil {
		return ""
	}
	return c.Value
}

// setCookie sets a cookie, or removes it if life is negative.
func (r *request) setCookie(kind, value string, life time.Duration) {
	http.SetCookie(r.w, &http.Cookie{
		Name: r.cookieName(kind), Value: value, Path: r.s.site("/"), MaxAge: int(life.Seconds()),
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.overTLS(),
	})
}

// admit sets r.user, and returns an error unless that has a role.
func (r *request) admit(need role) (err error) {
	r.user = nil
	if need == anybody {
		return nil
	}
	r.user, err = r.userOfCookie()
	if errors.Is(err, errNoLogin) {
		r.user, err = r.userOfProxy()
	}
	switch {
	case err != nil || r.user.has(need):
		return err
	case need == person:
		return forbidden("this is for users who log in by name; an administrator can add you")
	case need == administrator || need == viewer:
		return forbidden("this is for administrators; ask one of them")
	case r.user.Viewer():
		return forbidden("as a viewer you can change nothing; ask an administrator for another role")
	case !r.user.Writer():
		return forbidden("your key is read-only; ask an administrator for another")
	}
	return forbidden("this needs a key for the bucket triggers; ask an administrator for one")
}

func (r *request) userOfCookie() (*user, error) {
	cookie := r.cookie(loginCookie)
	if login := account.ParseToken(cookie); !login.Expired() {
		a, err := r.findAccount(func(d *account.Directory) *account.User { return d.LoggedIn(login) })
		if err != nil || a == nil {
			return nil, cmp.Or(err, error(errNoLogin))
		}
		return r.accountUser(a, login), nil
	}
	session, ok := r.s.sessions.Find(cookie)
	if !ok {
		return nil, errNoLogin
	}
	if session.Key == "" {
		return r.sessionUser(session, nil), nil
	}
	key, err := r.lookUpKey(session.Key)
	if err != nil || key == nil {
		return nil, cmp.Or(err, error(errNoLogin))
	}
	return r.sessionUser(session, key), nil
}

func (r *request) userOfProxy() (*user, error) {
	name := r.s.proxy.userName(r.Request)
	if name == "" {
		return nil, errNoLogin
	}
	a, err := r.findAccount(func(d *account.Directory) *account.User { return d.Named(name) })
	if err != nil {
		return nil, err
	}
	if a == nil {
		return nil, forbidden(fmt.Sprintf(
			"you are signed in as %.70q, who is not a user here; ask an administrator to add you", name))
	}
	if a.Suspended {
		return nil, errSuspended
	}
	return r.accountUser(a, account.Token{}), nil
}

// statusPages say what is wrong with the cluster, so they must work while it is down.
var statusPages = []string{"GET /{$}", "GET /pulse", "GET /cluster", "GET /cluster/{node}"}

// findAccount returns the user whom choose selects, or nil. Without a quorum, the viewers and
// administrators whom this node knew last still get the statusPages.
func (r *request) findAccount(choose func(*account.Directory) *account.User) (*account.User, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	a, err := r.s.o.Users.Find(ctx, choose)
	holds := r.s.o.Users.Holds()
	if err == nil && a != nil {
		err = explainHold(holds.Check(ctx, a.HoldID()))
	}
	if statusOf(err) == http.StatusServiceUnavailable && slices.Contains(statusPages, r.Pattern) {
		last := choose(r.s.o.Users.Last())
		if last != nil && last.Role != account.Member && !holds.Last()[last.HoldID()] {
			return last, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return a, nil
}

// explainHold turns hold.ErrHeld into errHeld, and keeps any other error.
func explainHold(err error) error {
	if errors.Is(err, hold.ErrHeld) {
		return errHeld
	}
	return err
}

func (r *request) lookUpKey(id string) (*accesskey.Key, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	key, err := r.s.o.Keys.Lookup(ctx, id)
	return key, explainHold(err)
}
