package bucket

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// Config says where a bucket is and how to use it.
type Config struct {
	// URL is http(s)://HOST[:PORT]/BUCKET[/PREFIX], or for Amazon also
	// https://BUCKET.s3.REGION.amazonaws.com[/PREFIX].
	URL          string
	Region       string // if empty, it is learned from the server
	KeyID        string
	Secret       string
	SessionToken string // only temporary credentials have one
	CA           string // certificates in PEM, trusted beside the system's
	Limit        int64  // bytes per second for all uploads together; 0 is no limit
}

// S3 is a Bucket on a server. It uses the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name.
type S3 struct {
	// immutable
	config    Config
	prefix    string // empty, or ends with a slash
	transport *http.Transport
	pacer     *pacer // nil without a limit

	endpoint atomic.Pointer[endpoint] // where requests go first
	noExpect atomic.Bool              // a proxy has refused "Expect: 100-continue"
}

var _ Bucket = (*S3)(nil)

// Open returns a client, or KindInvalid. It does not use the network.
func Open(c Config) (*S3, error) {
	at, prefix, urlErr := parseURL(c.URL)
	transport, caErr := newTransport(c.CA)
	if err := cmp.Or(urlErr, caErr, c.checkOptions()); err != nil {
		return nil, fs.E(opOpen, fs.KindInvalid, "", err)
	}
	at.region = cmp.Or(c.Region, at.region, sign.DefaultRegion)
	s := &S3{config: c, prefix: prefix, transport: transport}
	s.endpoint.Store(&at)
	if c.Limit > 0 {
		s.pacer = &pacer{rate: c.Limit}
	}
	return s, nil
}

func (c Config) checkOptions() error {
	unfit := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case c.KeyID == "" || c.Secret == "":
		return errors.New("an access key's ID and its secret are both needed")
	case strings.ContainsFunc(c.KeyID+c.SessionToken, unfit), strings.ContainsAny(c.Secret, "\r\n"):
		return errors.New("the credentials contain a space, a line break or a special character; copy them again")
	case c.Region != "" && !validRegion(c.Region):
		return errors.New("the region must be a name such as eu-west-1")
	case c.Limit < 0:
		return errors.New("the upload limit must not be negative")
	}
	return nil
}

// Close closes the idle connections. Calls that are running go on.
func (s *S3) Close() { s.transport.CloseIdleConnections() }
