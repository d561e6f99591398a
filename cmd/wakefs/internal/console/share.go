package console

import (
	"cmp"
	"context"
	"net/http"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/publiclink"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// The handlers of this file make, revoke and serve public links. publiclinks.go lists them.

// share makes a link with which anybody can download a file.
func share(r *request) (reply, error) {
	p := r.filePath()
	life, err := time.ParseDuration(r.field("for"))
	if err != nil || life < time.Second || life > s3.MaxShare {
		return nil, invalid("say for how long the link is to work, such as 24h, and at most a week")
	}

	if err := r.expectFiles(selection{paths: []string{p}}); err != nil {
		return nil, err
	}

	var key string
	err = r.editPublicLinks(p, func(f publiclink.File, links *publiclink.Links) error {
		token, err := r.signLink(p, links.Subject(), life)
		if err == nil {
			key, err = links.Add(f, token)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	return report("A link to "+path.Base(p), outcome{
		Text: []string{
			"Anybody who has this link can download " + p + " and its new versions for " + duration(life) + ". " +
				"The link follows a rename, and ends when the file is deleted.",
			"Copy it now. It is not shown again. You and the file's owner can revoke it on the file's page.",
		},
		Copy: r.baseURL() + "/public" + escapePath("/"+path.Base(p)) + "?link=" + key, Back: fileURL(p),
	}), nil
}

// editPublicLinks stores what edit leaves of the links of a file that the user may read. edit gets
// those that have not ended, and is called again after a conflict.
func (r *request) editPublicLinks(p string, edit func(publiclink.File, *publiclink.Links) error) error {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return client.RetryConflicts(func() error {
		a, err := r.user.files.StatReadable(ctx, p)
		if err != nil {
			return err
		}
		if userfs.InPast(p) {
			return invalid("%s is in a snapshot or in the trash, and can have no link; restore it first", p)
		}
		dir, err := r.user.files.Stat(ctx, path.Dir(p))
		if err != nil {
			return err
		}
		links, err := publiclink.Of(ctx, r.s.o.Meta, a.Ino)
		if err != nil {
			return err
		}
		if _, err := r.dropEnded(links); err != nil {
			return err
		}

		f := publiclink.File{Ino: a.Ino, Dir: dir.Ino, Name: path.Base(p)}
		if err := edit(f, links); err != nil {
			return err
		}
		return links.Store(ctx, r.s.o.Meta, f)
	})
}

func keyLinkPurpose(subject string) string { return "link " + subject }

// signLink returns the user's token for a link, if she may publish the file at p.
func (r *request) signLink(p, subject string, life time.Duration) (token account.Token, err error) {
	switch a, k := r.user.account, r.user.key; {
	case a != nil:
		token = a.NewLink(subject, life)
	case k != nil:
		token = account.Sign(k.ID, k.Secret, keyLinkPurpose(subject), life)
	default:
		k, err := r.s.o.Keys.Signer(r.Context(), accesskey.ShareKey)
		if err != nil {
			return token, explainHold(err)
		}
		token = account.Sign(k.ID, k.Secret, keyLinkPurpose(subject), life)
	}

	signer, err := r.signerOf(token, subject)
	if err != nil {
		return token, err
	}
	err = signer.files.CheckRead(r.Context(), p)
	if statusOf(err) == http.StatusForbidden && r.user.Admin() {
		err = forbidden("without a login by name, only files in S3's buckets can be shared")
	} else if statusOf(err) == http.StatusForbidden {
		err = forbidden("a viewer can share only what the file permissions let that user read")
	}
	return token, err
}

func revokePublicLink(r *request) (reply, error) {
	p, id := r.filePath(), r.field("name")
	err := r.editPublicLinks(p, func(f publiclink.File, links *publiclink.Links) error {
		shown, err := r.describeLinks(p, links)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(shown, func(l publicLink) bool { return l.ID == id && l.Revocable }) {
			return missing("this file has no such link that you may revoke; load its page again")
		}
		links.List = slices.DeleteFunc(links.List, func(l publiclink.Link) bool { return l.Token().ID == id })
		return nil
	})
	return done(fileURL(p), "Revoked the link. It no longer works.", ""), err
}

var errLinkOver = forbidden("this link has expired or was revoked, or its file is gone; ask its sender for another")

// signerOf returns the user with whose present rights a link reads.
func (r *request) signerOf(token account.Token, subject string) (*user, error) {
	a, err := r.findAccount(func(d *account.Directory) *account.User { return d.Linked(token, subject) })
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
	if key == nil || !token.Valid(key.Secret, keyLinkPurpose(subject)) {
		return nil, errLinkOver
	}
	return r.sessionUser(sessions.Session{}, key), nil
}

// sharedFile serves a link. Its holder learns no path, not even from an error.
func sharedFile(r *request) (reply, error) {
	open := r.openLinked
	if r.Form.Has("token") {
		open = r.openByPath
	}
	var f *userfs.File
	err := client.RetryConflicts(func() (err error) {
		f, err = open()
		return err
	})
	if status := statusOf(err); err != nil && status < http.StatusInternalServerError {
		return nil, errLinkOver
	} else if err != nil {
		return nil, fs.E("", fs.KindOf(err), "", nil)
	}

	defer f.Close()
	r.nameFile("attachment", path.Base(r.filePath()))
	r.serveFile(f, "application/octet-stream", filePolicy)
	return nil, nil
}

// openLinked opens the file of the request's link. KindConflict if that has just moved or changed.
func (r *request) openLinked() (*userfs.File, error) {
	find := func() (*publiclink.Target, error) {
		ctx, cancel := r.s.withMetaTimeout(r.Context())
		defer cancel()
		return publiclink.Find(ctx, r.s.o.Meta, r.field("link"), r.PathValue("path"))
	}
	t, err := find()
	if err != nil {
		return nil, err
	}
	if r.signer, err = r.signerOf(t.Token(), t.Subject); err != nil {
		return nil, err
	}

	for _, p := range t.Paths {
		f, err := r.signer.files.Open(r.Context(), p)
		switch {
		case err == nil && f.Attr.Ino == t.File:
			return f, nil
		case err == nil:
			f.Close()
		case statusOf(err) >= http.StatusInternalServerError:
			return nil, err
		}
	}

	now, err := find()
	if err == nil && (now.File != t.File || !slices.Equal(now.Paths, t.Paths)) {
		return nil, fs.KindConflict
	}
	return nil, cmp.Or(err, errLinkOver)
}

// longestLifeByPath is the longest life for which a link was signed for a path.
const longestLifeByPath = 7 * 24 * time.Hour

// openByPath opens the file of a link that release 0.10.0 or earlier has signed for a path. Its
// token has an expiry but no time of signing, so the file must have had the path at the earliest
// possible time.
func (r *request) openByPath() (_ *userfs.File, err error) {
	token := account.ParseToken(r.field("token"))
	if r.signer, err = r.signerOf(token, r.filePath()); err != nil {
		return nil, err
	}
	f, err := r.signer.files.Open(r.Context(), r.filePath())
	if err != nil {
		return nil, err
	}

	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	earliestSigning := time.Unix(token.Expires, 0).Add(-longestLifeByPath)
	signed, err := s3.HadPathBefore(ctx, r.s.o.Meta, r.filePath(), f.Attr.Ino, earliestSigning)
	if !signed {
		f.Close()
		return nil, cmp.Or(err, errLinkOver)
	}
	return f, nil
}

// adoptEarlierLinks ties the upload links of release 0.10.0 to the folders that have their paths at
// the upgrade. The first use of a link does so too, and reports any error.
func (s *Server) adoptEarlierLinks(ctx context.Context) {
	adopt := func() error {
		ctx, cancel := s.withMetaTimeout(ctx)
		defer cancel()
		return s.links.AdoptAll(ctx)
	}
	for statusOf(adopt()) == http.StatusServiceUnavailable {
		if fs.Sleep(ctx, keepAliveEvery) != nil {
			return
		}
	}
}
