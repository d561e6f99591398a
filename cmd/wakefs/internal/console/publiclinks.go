package console

import (
	"context"
	"errors"
	"path"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/publiclink"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// Whoever may read a file may publish it, but not unseen. Those who decide about its shares see all
// of its public links and can revoke each. A viewer sees all too, and any other user her own.

// EndPublicLinks ends all public links, after a restore or recovery.
func EndPublicLinks(ctx context.Context, m fs.Meta) error { return publiclink.EndAll(ctx, m) }

// A publicLink is a link as a page lists it.
type publicLink struct {
	ID               string
	Maker            string
	Created, Expires time.Time
	Revocable        bool
}

// A linkMaker is the user or the key that has signed a link.
type linkMaker struct {
	name   string
	isUser bool // it is the request's
}

// makerOf returns nil if the link has ended with its maker. A suspension only pauses the link.
func (r *request) makerOf(l *publiclink.Link, subject string) (*linkMaker, error) {
	token := l.Token()
	signer, err := r.signerOf(token, subject)
	if errors.Is(err, errLinkOver) {
		return r.suspendedMaker(l, subject)
	}
	if err != nil {
		return nil, err
	}

	maker := &linkMaker{signer.Name(), r.user.Is(token.Signer) || r.user.key != nil && r.user.key.ID == token.Signer}
	if signer.key != nil && signer.key.Name == accesskey.ShareKey {
		maker.name = "an administrator"
	} else if signer.key != nil {
		maker.name = "the key " + signer.key.Name
	}
	return maker, nil
}

// suspendedMaker is makerOf for a link that does not work at present.
func (r *request) suspendedMaker(l *publiclink.Link, subject string) (*linkMaker, error) {
	token := l.Token()
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	users, err := r.s.o.Users.Current(ctx)
	if err != nil {
		return nil, err
	}
	if u := users.Named(token.Signer); u != nil && u.HasLinked(token, subject) {
		return &linkMaker{name: u.Name + ", who is suspended"}, nil
	}

	keys, err := r.s.o.Keys.List(ctx)
	for _, k := range keys {
		if k.ID == token.Signer {
			return &linkMaker{name: "the suspended key " + k.Name}, nil
		}
	}
	return nil, err
}

// dropEnded removes the links that have ended with their makers, and returns those of the rest.
func (r *request) dropEnded(links *publiclink.Links) (makers []*linkMaker, err error) {
	var kept []publiclink.Link
	for _, l := range links.List {
		maker, err := r.makerOf(&l, links.Subject())
		if err != nil {
			return nil, err
		}
		if maker != nil {
			kept = append(kept, l)
			makers = append(makers, maker)
		}
	}
	links.List = kept
	return makers, nil
}

// describeLinks returns those links of the file at p that the user may see.
func (r *request) describeLinks(p string, links *publiclink.Links) (list []publicLink, err error) {
	makers, err := r.dropEnded(links)
	if err != nil || len(makers) == 0 {
		return nil, err
	}
	decides, err := r.user.files.Decides(r.Context(), p)
	if err != nil {
		return nil, err
	}

	for i, l := range links.List {
		if token := l.Token(); decides || makers[i].isUser || r.user.Viewer() {
			list = append(list, publicLink{
				ID: token.ID, Maker: makers[i].name, Created: l.Created, Expires: time.Unix(token.Expires, 0),
				Revocable: makers[i].isUser || decides && r.user.Writer(),
			})
		}
	}
	return list, nil
}

func (d *fileData) addPublicLinks(r *request) error {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	links, err := publiclink.Of(ctx, r.s.o.Meta, d.Attr.Ino)
	if err == nil {
		d.PublicLinks, err = r.describeLinks(d.Path, links)
	}
	return err
}

// parallelLinkReads is how many files' links a list asks for at a time. Each may cross the network.
const parallelLinkReads = 16

// addPublicLinks marks the rows that have links which the user may see.
func (l *fileList) addPublicLinks(r *request) error {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	var readers errgroup.Group
	readers.SetLimit(parallelLinkReads)
	all := make([]*publiclink.Links, len(l.Rows))
	for i, row := range l.Rows {
		if row.Attr.IsRegular() && !row.Attr.Ino.IsPast() {
			readers.Go(func() (err error) {
				all[i], err = publiclink.Of(ctx, r.s.o.Meta, row.Attr.Ino)
				return err
			})
		}
	}
	if err := readers.Wait(); err != nil {
		return err
	}

	for i, row := range l.Rows {
		if all[i] == nil {
			continue
		}
		shown, err := r.describeLinks(path.Join(l.dir, row.path), all[i])
		if err != nil && !userfs.IsMissing(err) {
			return err
		}
		row.Published = len(shown) > 0
	}
	return nil
}
