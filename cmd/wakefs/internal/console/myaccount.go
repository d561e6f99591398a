package console

import (
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
)

// The handlers of this file are for what users do with their own accounts.

func accountPage(r *request) (reply, error) {
	a := r.user.account
	keys, err := call(r, admin.ListS3Keys, admin.None{})
	if err != nil {
		return nil, err
	}
	quotas, err := r.quotasByPath()
	return &page{template: "account", Title: "Your account", Section: "account", Data: struct {
		*account.User
		Quota *admin.Quota
		Keys  []admin.S3Key
		S3URL string
	}{a, quotas[a.Home], a.OwnKeys(keys), r.s.o.S3URL}}, err
}

func changePassword(r *request) (reply, error) {
	a := r.user.account
	err := r.setPassword(a, func() bool { return a.Password.Matches(r.PostForm.Get("present")) })
	return done("/account", "Your password is changed, and your other logins have ended.", ""), err
}

func addOwnKey(r *request) (reply, error) {
	k, err := r.keyForm()
	if err != nil {
		return nil, err
	}
	k.AllBuckets = len(k.Buckets) == 0
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	k, err = r.s.o.Users.AddKey(ctx, r.user.account, k)
	text := "Access key: " + k.ID + "\nSecret key: " + k.Secret + "\n"
	if r.s.o.S3URL != "" {
		text += "Endpoint:   " + r.s.o.S3URL + "\n"
	}
	return report("The key "+k.Name, outcome{
		Text: []string{"Enter this into your S3 program, with any region. The secret is not shown again."},
		Copy: text, Back: "/account",
	}), err
}

func revokeOwnKey(r *request) (reply, error) {
	k := admin.S3Key{Name: r.field("name")}
	if !r.user.account.Made(&k) {
		return nil, missing("you have no such key")
	}
	if !r.confirmed() {
		return r.ask("Revoke the key "+k.Name+"?", question{
			Text:   []string{"The programs that use it lose their access."},
			Button: "Revoke", Danger: true, Back: "/account",
		}), nil
	}
	_, err := call(r, admin.RemoveS3Key, k)
	return done("/account", "Revoked the key "+k.Name+".", ""), err
}

func revokeLinks(r *request) (reply, error) {
	if !r.confirmed() {
		return r.ask("Revoke all your links?", question{
			Text: []string{
				"No download or upload link that you have made after logging in with your name works any more.",
				"A link that you have made after logging in with a key works until you revoke that key.",
			},
			Button: "Revoke", Danger: true, Back: "/account",
		}), nil
	}
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return done("/account", "Your links are revoked, except those of a login with a key.", ""), r.s.o.Users.RevokeLinks(ctx, r.user.account)
}
