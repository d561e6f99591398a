package console

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

var errUnencrypted = refusal{http.StatusForbidden, errors.New("this connection is not encrypted, so the network could " +
	"read your login; ask the administrator to start the node with --web-cert, or behind a proxy with TLS. " +
	"On a network that is trusted, --web-url http://HOST:PORT allows logins without TLS")}

// confidential keeps a form for a login, and the login itself, off an unencrypted network, unless
// the administrator has chosen the console's URL. The browser's own name for the node decides,
// since a forwarded port or a container hides where the browser is.
func confidential(handle func(*request) (reply, error)) func(*request) (reply, error) {
	return func(r *request) (reply, error) {
		host := (&url.URL{Host: r.Host}).Hostname()
		addr, _ := netip.ParseAddr(host) // a name is not on loopback
		if !r.overTLS() && !r.s.proxy.Public && !addr.IsLoopback() && host != "localhost" {
			return nil, errUnencrypted
		}
		return handle(r)
	}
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
	r.setCookie(loginCookie, token, sessions.Life)
	if session, ok := r.s.sessions.Find(token); ok {
		r.recordLogin(r.sessionUser(session, key))
	}
}

func (r *request) logInAccount(a *account.User) {
	login := a.NewLogin()
	r.setCookie(loginCookie, login.String(), account.LoginLife)
	r.setCookie(browserCookie, a.NewBrowser().String(), account.BrowserLife)
	u := r.accountUser(a, login)
	r.recordLogin(u)
	if r.user != nil { // the notice is for the new login
		r.user = u
	}
}

func (r *request) recordLogin(u *user) {
	r.s.audit("login to the console", "who", u.Name(), "login", u.session.Name(), "from", r.from())
}

// startPage returns the page that a person sees first.
func startPage(a *account.User) string {
	if a.Role == account.Member {
		return fileURL(cmp.Or(a.Home, "/"))
	}
	return "/"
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
	data := struct{ Problem, Next, Name string }{problem, r.next(), r.PostForm.Get("key")}
	return &page{template: "login", Title: "Log in", status: status, Data: data}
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

// loginWithSecret takes a name and a password, or an access key and its secret.
func loginWithSecret(r *request) (reply, error) {
	name, secret := strings.TrimSpace(r.PostForm.Get("key")), r.PostForm.Get("secret")
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	d, err := r.s.o.Users.Current(ctx)
	if err != nil {
		return nil, err
	}
	key, err := r.lookUpKey(name)
	if err != nil {
		return nil, err
	}
	var ok bool
	a, next := d.Named(name), r.next()
	if a == nil && key != nil {
		ok, err = r.checkSecret(key, strings.TrimSpace(secret))
	} else {
		ok, err = r.checkPassword(a, secret)
	}
	switch {
	case err != nil:
		return nil, err
	case !ok:
		r.s.o.Log.Warn("wrong login to the console", "from", r.from())
		return r.loginForm(http.StatusForbidden, "The name or the password is wrong."), nil
	case a == nil:
		r.logIn(key)
		return redirect{to: next}, nil
	case a.Suspended:
		r.s.o.Log.Warn("login to the console with a suspended account", "who", a.Name, "from", r.from())
		return nil, errSuspended
	case next == "/":
		next = startPage(a)
	}
	if err := r.s.o.Users.Holds().Check(ctx, a.HoldID()); err != nil {
		return nil, explainHold(err)
	}
	r.logInAccount(a)
	return redirect{to: next}, nil
}

func (r *request) checkSecret(key *accesskey.Key, secret string) (bool, error) {
	// Guesses at one key do not hold up the others behind the same address.
	return r.attempt(&r.s.strangers, r.network()+" "+key.ID, func() bool {
		return subtle.ConstantTimeCompare([]byte(secret), []byte(key.Secret)) == 1
	})
}

// checkPassword checks the password of a user, who is nil if the name is unknown.
func (r *request) checkPassword(a *account.User, text string) (bool, error) {
	gate, caller := &r.s.strangers, r.network()
	var password account.Password
	if a != nil {
		password = a.Password
		if a.Knows(account.ParseToken(r.cookie(browserCookie))) {
			gate, caller = &r.s.regulars, a.Name
		}
	}
	return r.attempt(gate, caller, func() bool { return password.Matches(text) })
}

// network returns the browser's address or, for IPv6, the network that one subscriber has.
func (r *request) network() string {
	addr := r.from()
	return netip.PrefixFrom(addr, min(addr.BitLen(), 64)).Masked().String()
}

func (r *request) attempt(gate *sessions.Gate, caller string, check func() bool) (bool, error) {
	ok, err := gate.Try(r.Context(), caller, check)
	if errors.Is(err, sessions.ErrBusy) {
		r.w.Header().Set("Retry-After", "60")
		err = refusal{http.StatusTooManyRequests, err}
	}
	return ok, err
}

func logout(r *request) (reply, error) {
	r.setCookie(loginCookie, "", -time.Second)
	if r.user.ByProxy() {
		return nil, invalid("you are logged in by single sign-on; log out there")
	}
	if !r.user.Person() {
		return redirect{to: "/login"}, r.s.sessions.End(r.user.session)
	}
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return redirect{to: "/login"}, r.s.o.Users.LogOut(ctx, r.user.account, r.user.login)
}
