package s3

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// This file has what an operator can do without a Server.

// Public is what unsigned requests may do in a bucket.
type Public string

// The levels. They are stored.
const (
	Private    Public = ""
	PublicRead Public = "read"
	PublicList Public = "list" // read and list
)

// SetPublic sets what unsigned requests may do in a bucket. Unless that is nothing, it also lets
// other users enter and read the bucket's folder.
func SetPublic(ctx context.Context, m fs.Meta, bucket string, p Public) error {
	return objects.SetPublic(ctx, m, bucket, string(p))
}

// EachPublicBucket calls fn for each bucket in which unsigned requests may do something.
func EachPublicBucket(ctx context.Context, m fs.Meta, fn func(name string, folder fs.Ino)) error {
	return objects.EachPublic(ctx, m, fn)
}

// CheckBucket returns an error if a name cannot be that of a bucket.
func CheckBucket(name string) error {
	if !objects.ValidBucket(name) {
		return fs.Errorf("bucket", fs.KindInvalid, name, objects.BucketRule)
	}
	return nil
}

// MaxShare is how long a link from Share can be valid.
const MaxShare = sign.MaxExpiry

// ownerParam limits a link to the files of one user ID.
const ownerParam = "x-wakefs-owner"

// Share returns a link that lets anybody read an object as the key would, while its owner stays the
// same. endpoint is the server's scheme and host as the link's users reach it.
func Share(
	ctx context.Context, m fs.Meta, endpoint *url.URL, k *accesskey.Key, bucket, key string, life time.Duration,
) (string, error) {
	path := "/" + bucket + "/" + key
	if key == "" {
		return "", fs.Errorf("share", fs.KindInvalid, "/"+bucket, "only a file below a folder in / can be shared")
	}
	if !objects.ValidBucket(bucket) || objects.CheckKey(key) != nil {
		return "", fs.Errorf("share", fs.KindInvalid, path,
			"S3 has no name for it; "+objects.BucketRule)
	}
	if !k.Grants(bucket) {
		return "", fs.Errorf("share", fs.KindAccess, path, "the key %s is not valid for this bucket", k.Name)
	}
	owner, err := objects.OwnerOf(ctx, m, &objects.Ref{Cred: k.Cred(), Bucket: bucket, Key: key})
	if err != nil {
		return "", fs.E("share", fs.KindOf(err), path, nil)
	}

	limited := *endpoint
	limited.RawQuery = fmt.Sprint(ownerParam, "=", owner)
	return sign.Presign(http.MethodGet, &limited, path, k.ID, k.Secret, time.Now(), life), nil
}
