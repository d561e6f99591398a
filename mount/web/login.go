package web

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/web/internal/sessions"
)

var errNoLogin = refusal{http.StatusUnauthorized, errors.New("your login has ended; log in again")}

// cookieName includes the port, because browsers share cookies among the ports of a host.
func (r *request) cookieName() string {
	_, port, _ := net.SplitHostPort(r.Host) // empty if it is the default
	return "wakefs" + port
}

// admit sets r.user, and returns an error unless that has a role.
func (r *request) admit(need role) error {
	r.user = nil
	if need == anybody {
		return nil
	}
	cookie, err := r.Cookie(r.cookieName())
	if err != nil {
		return errNoLogin
	}
	session, ok := r.s.sessions.Find(cookie.Value)
	if !ok {
		return errNoLogin
	}
	var key *accesskey.Key
	if session.Key != "" {
		if key, err = r.lookUpKey(session.Key); err != nil {
			return err
		} else if key == nil {
			return errNoLogin
		}
	}
	r.user = r.s.newUser(session, key)
	switch {
	case r.user.role() >= need:
		return nil
	case need == administrator:
		return forbidden("this is for administrators, who log in with a link from `wakefs web`")
	case key.ReadOnly:
		return forbidden("your key is read-only; ask an administrator for another")
	}
	return forbidden("this needs a key for the bucket triggers; ask an administrator for one")
}

func (r *request) lookUpKey(id string) (*accesskey.Key, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return r.s.o.Keys.Lookup(ctx, id)
}

func (r *request) setCookie(token string, seconds int) {
	http.SetCookie(r.w, &http.Cookie{
		Name: r.cookieName(), Value: token, Path: "/", MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https",
	})
}

// logIn begins a session for a key or, if that is nil, for an administrator.
func (r *request) logIn(key *accesskey.Key) {
	id := ""
	if key != nil {
		id = key.ID
	}
	token, err := r.s.sessions.Begin(id)
	if err != nil {
		r.s.o.Log.Warn("cannot save a session of the console; it ends when the node restarts", "err", err)
	}
	r.setCookie(token, int(sessions.Life.Seconds()))
	if session, ok := r.s.sessions.Find(token); ok {
		r.s.audit("login to the console", "who", r.s.newUser(session, key).Name(), "login", session.Name(),
			"from", r.RemoteAddr)
	}
}

// next returns the page of the console that a login leads to.
func (r *request) next() string {
	u, err := url.Parse(r.field("next"))
	if err != nil || !strings.HasPrefix(u.Path, "/") || strings.HasPrefix(u.Path, "//") {
		return "/"
	}
	return (&url.URL{Path: u.Path, RawQuery: u.Query().Encode()}).String()
}

func (r *request) loginForm(status int, problem string) reply {
	return &page{template: "login", Title: "Log in", status: status, Data: struct{ Problem, Next string }{problem, r.next()}}
}

func loginPage(r *request) (reply, error) { return r.loginForm(http.StatusOK, ""), nil }

// linkPage has the button that uses a link. Previews in chats and mail fetch links too.
func linkPage(r *request) (reply, error) {
	return &page{template: "link", Title: "Log in", Data: r.field("token")}, nil
}

func loginWithLink(r *request) (reply, error) {
	if !r.s.sessions.UseLink(r.field("token")) {
		if r.admit(administrator) == nil { // it was opened a second time
			return redirect{to: "/"}, nil
		}
		r.user = nil
		return r.loginForm(http.StatusForbidden, "This link has been used, or is more than ten minutes old."), nil
	}
	r.logIn(nil)
	return redirect{to: "/"}, nil
}

func loginWithKey(r *request) (reply, error) {
	key, err := r.lookUpKey(strings.TrimSpace(r.PostForm.Get("key")))
	if err != nil {
		return nil, err
	}
	// Guesses at one key do not lock out the others behind the same proxy.
	caller, _, _ := net.SplitHostPort(r.RemoteAddr) // it is valid
	if key != nil {
		caller += " " + key.ID
	}
	secret := []byte(strings.TrimSpace(r.PostForm.Get("secret")))
	ok, wait := r.s.throttle.Try(caller, func() bool {
		return key != nil && subtle.ConstantTimeCompare(secret, []byte(key.Secret)) == 1
	})
	if wait > 0 {
		r.w.Header().Set("Retry-After", fmt.Sprint(int(wait.Seconds())+1))
		return r.loginForm(http.StatusTooManyRequests,
			fmt.Sprintf("The last attempt was wrong. Try again in %s.", count(int(wait.Seconds())+1, "second"))), nil
	}
	if !ok {
		r.s.o.Log.Warn("wrong login to the console", "from", r.RemoteAddr)
		return r.loginForm(http.StatusForbidden, "The access key or its secret is wrong."), nil
	}
	r.logIn(key)
	return redirect{to: r.next()}, nil
}

func logout(r *request) (reply, error) {
	r.setCookie("", -1)
	return redirect{to: "/login"}, r.s.sessions.End(r.user.session)
}
