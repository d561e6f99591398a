package console

import (
	"net/http"

	"github.com/wakefs/wakefs/mount/account"
)

const invitationOver = "This invitation has been used, or has expired. " +
	"Log in, or ask an administrator for another."

func (r *request) invited() (*account.User, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	d, err := r.s.o.Users.Current(ctx)
	if err != nil {
		return nil, err
	}
	return d.Invited(account.ParseToken(r.field("token"))), nil
}

func invitationPage(r *request) (reply, error) {
	a, err := r.invited()
	if err != nil || a == nil {
		return r.loginForm(http.StatusForbidden, invitationOver), err
	}
	data := struct{ Name, Token string }{a.Name, r.field("token")}
	return &page{template: "invitation", Title: "Choose a password", Data: data}, nil
}

func acceptInvitation(r *request) (reply, error) {
	a, err := r.invited()
	if err != nil || a == nil {
		return r.loginForm(http.StatusForbidden, invitationOver), err
	}
	return redirect{to: startPage(a)}, r.setPassword(a, func() bool { return true })
}

// setPassword gives a user the new password of the form if allowed says so, and logs in.
func (r *request) setPassword(a *account.User, allowed func() bool) error {
	text := r.PostForm.Get("password")
	if err := account.CheckPassword(text); err != nil {
		return err
	}
	if text != r.PostForm.Get("again") {
		return invalid("the two passwords differ; type them again")
	}
	var hash account.Password
	ok, err := r.attempt(&r.s.regulars, a.Name, func() bool {
		if allowed() {
			hash = account.HashPassword(text)
		}
		return !hash.IsZero()
	})
	if err != nil {
		return err
	}
	if !ok {
		return forbidden("your present password is wrong; if you have lost it, ask an administrator")
	}
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	if a, err = r.s.o.Users.SetPassword(ctx, a, hash); err != nil {
		return err
	}
	r.s.audit("a user has set a password", "who", a.Name, "from", r.from())
	r.logInAccount(a)
	return nil
}
