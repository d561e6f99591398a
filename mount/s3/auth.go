package s3

import (
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/hold"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// access is what an operation needs, besides the permissions of the files.
type access uint8

const (
	signed     access = iota // any key
	reads                    // a key for the bucket
	writes                   // one that is not read-only
	publicRead               // a key for the bucket, or a public bucket
	publicList               // a key for the bucket, or a public bucket that may be listed
	byForm                   // writes, but the signature is in the body
)

// nobody is the identity of unsigned requests.
var nobody = fs.Cred{UID: 65534, GID: 65534}

var errUnencrypted = fault.AccessDenied.New("this connection is not encrypted, so the network could read files and " +
	"links; ask the administrator to start the node with --s3-cert, or behind a proxy with TLS. " +
	"On a network that is trusted, --s3-url http://HOST:PORT allows requests without TLS")

// isConfidential reports whether a client has used TLS or loopback. Its own name for the node
// decides, since a forwarded port or a container hides where the client is.
func isConfidential(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	addr, _ := netip.ParseAddr(host) // a name is not on loopback
	isLocal := addr.IsLoopback() || host == "localhost" || strings.HasSuffix(host, ".localhost")
	return isLocal || r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https"
}

// admit verifies the request's claim, checks its grant, and sets its identity.
func (c *call) admit(need access) error {
	if c.claim == nil {
		return c.admitPublic(need)
	}
	key, err := c.o.Keys.Lookup(c.ctx, c.claim.KeyID)
	if err != nil {
		return explainHold(err)
	}
	if key == nil {
		return fault.InvalidAccessKey.New(
			"the access key does not exist, or its user is suspended; `wakefs s3 key add` makes one")
	}
	if err := c.claim.Verify(key.Secret); err != nil {
		return err
	}
	c.key, c.cred, c.AccessKey, c.UID = key, key.Cred(), key.Name, key.UID
	if need == writes && key.ReadOnly {
		return fault.AccessDenied.New("the access key is read-only")
	}
	if need == signed {
		return nil
	}
	return c.checkGrant(c.Bucket)
}

// explainHold gives a client the text of hold.ErrHeld. It keeps any other error.
func explainHold(err error) error {
	if errors.Is(err, hold.ErrHeld) {
		return fault.AccessDenied.New("%v", err)
	}
	return err
}

func (c *call) checkGrant(bucket string) error {
	if !c.key.Grants(bucket) {
		return fault.AccessDenied.New("the access key is not valid for the bucket %q", bucket)
	}
	return nil
}

func (c *call) admitPublic(need access) error {
	c.cred = nobody
	if need == publicRead || need == publicList {
		public, folder, err := c.publicAccess()
		if err != nil {
			return err
		}
		if public == PublicList || public == PublicRead && need == publicRead {
			if err := c.o.Keys.Holds().Check(c.ctx, hold.Bucket(folder.Ino)); err != nil {
				return explainHold(err)
			}
			c.Request.Public, c.UID = true, folder.UID
			return nil
		}
	}
	return fault.AccessDenied.New("the request is not signed")
}

// publicAccess returns what unsigned requests may do in the request's bucket, and its folder.
func (c *call) publicAccess() (Public, fs.Attr, error) {
	b, err := c.bucketSettings()
	if c.Bucket == accesskey.ScriptBucket {
		return Private, fs.Attr{}, err
	}
	return Public(b.Public()), b.Attr, err
}

// bucketSettings returns the request's bucket with all attributes, whoever asks. A bucket that does
// not exist has none.
func (c *call) bucketSettings() (objects.Bucket, error) {
	b, err := c.objects.Bucket(c.ctx, fs.Cred{}, c.Bucket)
	if fault.NoSuchBucket.Matches(err) {
		return objects.Bucket{}, nil
	}
	return b, err
}

// adoptQuery turns the x-amz parameters of a presigned URL into the headers that they stand for.
func (c *call) adoptQuery() {
	if c.claim == nil {
		return
	}
	for name, values := range c.query {
		name = http.CanonicalHeaderKey(name)
		// Some SDKs presign the CRC of the empty body that they were given in place of the real
		// one.
		placeholder := strings.HasPrefix(name, "X-Amz-Checksum-Crc") && strings.Trim(values[0], "A=") == ""
		if strings.HasPrefix(name, "X-Amz-") && !placeholder && c.r.Header[name] == nil {
			c.r.Header[name] = values
		}
	}
}
