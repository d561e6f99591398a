package api

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// s3Handlers serve `wakefs s3`, on any node.
type s3Handlers struct {
	session  fs.Meta
	keys     *accesskey.Ring
	users    *account.Store
	endpoint string // at which this node accepts keys; may be empty
	lacksTLS bool   // it refuses keys and links from other machines
}

const noTLS = "S3 has no TLS on this node, so it refuses keys and links from other machines; start the node " +
	"with --s3-cert, or with --s3-url for a proxy or a trusted network"

func (h *s3Handlers) keyAdd(ctx context.Context, k admin.S3Key) (admin.NewS3Key, error) {
	for _, bucket := range k.Buckets {
		if err := s3.CheckBucket(bucket); err != nil {
			return admin.NewS3Key{}, err
		}
	}
	if err := h.useAccount(ctx, &k); err != nil {
		return admin.NewS3Key{}, err
	}
	warnings, err := h.closedBuckets(ctx, &k)
	if err != nil {
		return admin.NewS3Key{}, err
	}
	if h.lacksTLS {
		warnings = append(warnings, noTLS+".")
	}
	k, err = h.keys.Add(ctx, k)
	return admin.NewS3Key{S3Key: k, Endpoint: h.endpoint, Warnings: warnings}, err
}

// useAccount gives a new key the groups of its user's account, which must not be suspended.
func (h *s3Handlers) useAccount(ctx context.Context, k *admin.S3Key) error {
	d, err := h.users.Current(ctx)
	if err != nil {
		return err
	}
	if u := d.WithUID(k.UID); u != nil {
		k.GIDs = u.GIDs
		return u.CheckActive()
	}
	return nil
}

// closedBuckets returns a warning for each of a key's buckets that its user may not enter.
func (h *s3Handlers) closedBuckets(ctx context.Context, k *admin.S3Key) (warnings []string, err error) {
	const search = 1
	cred := k.Cred()
	for _, bucket := range k.Buckets {
		a, err := h.session.Lookup(ctx, fs.RootIno, bucket)
		if fs.KindOf(err) == fs.KindNotFound {
			continue
		}
		if err != nil {
			return nil, err
		}
		list, err := acl.Read(ctx, h.session, &a, acl.Access)
		if err != nil {
			return nil, err
		}
		if cred.UID != 0 && !list.Permits(&a, &cred, search) {
			warnings = append(warnings, fmt.Sprintf("User %d may not enter /%s, so the key gets 403 there. "+
				"To allow it, run on a mount: setfacl -m u:%[1]d:rx %[2]s", cred.UID, bucket))
		}
	}
	return warnings, nil
}

func (h *s3Handlers) keyList(ctx context.Context, _ struct{}) ([]admin.S3Key, error) {
	list, err := h.keys.List(ctx)
	for i := range list {
		list[i].Secret = ""
	}
	return list, err
}

func (h *s3Handlers) keyRemove(ctx context.Context, k admin.S3Key) (struct{}, error) {
	return struct{}{}, h.keys.Remove(ctx, k.Name)
}

func (h *s3Handlers) public(ctx context.Context, q admin.S3Public) (struct{}, error) {
	access := s3.Private
	if q.List {
		access = s3.PublicList
	} else if q.Read {
		access = s3.PublicRead
	}
	return struct{}{}, s3.SetPublic(ctx, h.session, q.Bucket, access)
}

func (h *s3Handlers) share(ctx context.Context, q admin.S3Share) (string, error) {
	if q.For < time.Second || q.For > s3.MaxShare {
		return "", fs.Errorf("share", fs.KindInvalid, "",
			"a link can be valid for one second to seven days, not for %v", q.For)
	}
	if q.Endpoint == "" && h.lacksTLS {
		advice := noTLS
		if h.endpoint != "" {
			advice += ". For a link that works on this machine only, add --endpoint " + h.endpoint
		}
		return "", fs.Errorf("share", fs.KindInvalid, "", "%s", advice)
	}
	if q.Endpoint+h.endpoint == "" {
		return "", fs.Errorf("share", fs.KindInvalid, "",
			"this node does not serve S3; start it with --s3, or name another with --endpoint")
	}
	endpoint, err := url.Parse(cmp.Or(q.Endpoint, h.endpoint))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" ||
		len(endpoint.Path) > 1 {
		return "", fs.Errorf("share", fs.KindInvalid, q.Endpoint,
			"need an endpoint such as https://s3.example.com, without a path")
	}
	k, err := h.keys.Signer(ctx, cmp.Or(q.Key, admin.S3ShareKey))
	if err != nil {
		return "", err
	}
	bucket, key, _ := strings.Cut(strings.Trim(q.Path, "/"), "/")
	return s3.Share(ctx, h.session, endpoint, &k, bucket, key, q.For)
}
