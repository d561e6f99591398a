package console

import (
	"net/http"
	"net/url"
	"path"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// share makes a link with which anybody can download a file. A key's link leads to S3, unless the
// console has a public URL or the node serves no S3: such a console may be for operators only.
func share(r *request) (reply, error) {
	p := r.filePath()
	life, err := time.ParseDuration(r.field("for"))
	if err != nil || life < time.Second || life > s3.MaxShare {
		return nil, invalid("say for how long the link is to work, such as 24h, and at most a week")
	}
	if err := r.user.files.CheckRead(r.Context(), p); err != nil {
		return nil, err
	}
	o := outcome{Back: fileURL(p), Text: []string{
		"Anybody who has this link can download whatever is at " + p + " for " + duration(life) + ".",
	}}
	if r.user.account != nil || r.s.proxy.Public || r.s.o.S3URL == "" {
		o.Copy, err = r.consoleLink(p, life)
	} else {
		o.Copy, o.Command, err = r.s3Link(p, life)
	}
	return report("A link to "+path.Base(p), o), err
}

func (r *request) s3Link(p string, life time.Duration) (link, command string, err error) {
	q, args := admin.S3Share{Path: p, For: life}, []string{"s3", "share", p, "--for", r.field("for")}
	if key := r.user.key; key != nil {
		q.Key, args = key.Name, append(args, "--key", key.Name)
	}
	link, err = call(r, admin.ShareObject, q)
	return link, admin.CommandLine(args...), err
}

func keyLinkPurpose(p string) string { return "link " + p }

// consoleLink returns a link that sharedFile serves.
func (r *request) consoleLink(p string, life time.Duration) (string, error) {
	token, err := r.signLink(p, life)
	if err != nil {
		return "", err
	}
	signer, err := r.signerOf(token, p)
	if err != nil {
		return "", err
	}
	err = signer.files.CheckRead(r.Context(), p)
	if statusOf(err) == http.StatusForbidden && r.user.Admin() {
		err = forbidden("without a login by name, only files in S3's buckets can be shared")
	} else if statusOf(err) == http.StatusForbidden {
		err = forbidden("a viewer can share only what the file permissions let that user read")
	}
	return r.baseURL() + "/public" + escapePath(p) + "?token=" + url.QueryEscape(token.String()), err
}

func (r *request) signLink(p string, life time.Duration) (account.Token, error) {
	if a := r.user.account; a != nil {
		return a.NewLink(p, life), nil
	}
	if k := r.user.key; k != nil {
		return account.Sign(k.ID, k.Secret, keyLinkPurpose(p), life), nil
	}
	k, err := r.s.o.Keys.Signer(r.Context(), accesskey.ShareKey)
	return account.Sign(k.ID, k.Secret, keyLinkPurpose(p), life), err
}

var errLinkOver = forbidden("this link has expired or was revoked; ask its sender for another")

// signerOf returns the user with whose present rights a link reads.
func (r *request) signerOf(token account.Token, p string) (*user, error) {
	a, err := r.findAccount(func(d *account.Directory) *account.User { return d.Linked(token, p) })
	if err != nil {
		return nil, err
	}
	if a != nil {
		signer := r.accountUser(a, token)
		if !signer.Admin() {
			signer.files.Cred = a.Cred() // a viewer may see other users' files, but not publish them
		}
		return signer, nil
	}
	key, err := r.lookUpKey(token.Signer)
	if err != nil {
		return nil, err
	}
	if key == nil || !token.Valid(key.Secret, keyLinkPurpose(p)) {
		return nil, errLinkOver
	}
	return r.sessionUser(sessions.Session{}, key), nil
}

// sharedFile serves a link.
func sharedFile(r *request) (reply, error) {
	signer, err := r.signerOf(account.ParseToken(r.field("token")), r.filePath())
	if err != nil {
		return nil, err
	}
	r.signer = signer
	asSigner := *r // the page of an error is for a stranger
	asSigner.user = signer
	return download(&asSigner)
}
