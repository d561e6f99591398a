package bucket

import (
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// endpoint is an address of a bucket.
type endpoint struct {
	scheme  string
	host    string // with the port, unless that is the scheme's own
	bucket  string
	virtual bool // the bucket's name goes before the host, instead of into the path
	region  string
}

// parseURL returns the endpoint and the prefix in Config.URL. Its errors do not quote the URL,
// which may hold a secret by mistake.
func parseURL(text string) (at endpoint, prefix string, err error) {
	const form = "write it as https://HOST/BUCKET or https://HOST/BUCKET/PREFIX"
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Hostname() == "", !validPort(u.Port()):
		return at, "", errors.New("the URL is not valid; " + form)
	case u.Scheme != "http" && u.Scheme != "https":
		return at, "", errors.New("the URL is neither http nor https; " + form)
	case u.User != nil, u.RawQuery != "", u.Fragment != "":
		return at, "", errors.New("the URL must not have credentials, a query or a fragment; " + form)
	}
	at, prefix = splitURL(u)
	prefix = strings.TrimSuffix(prefix, "/")
	switch {
	case !validName(at.bucket):
		return at, "", errors.New("the URL names no bucket; " + form)
	case prefix == "":
		return at, "", nil
	case !validName(prefix):
		return at, "", errors.New(`the URL's prefix must be UTF-8, and no part of it empty, "." or ".."`)
	}
	return at, prefix + "/", nil
}

func validPort(port string) bool {
	_, err := strconv.ParseUint(port, 10, 16)
	return port == "" || err == nil
}

func validRegion(region string) bool {
	return region != "" && len(region) <= 64 && sign.Escape(region, false) == region
}

// splitURL returns the endpoint and the key that a URL names.
func splitURL(u *url.URL) (at endpoint, key string) {
	at.scheme = u.Scheme
	at.host = strings.ToLower(u.Host)
	// Proxies drop a needless port, which would break the signature.
	if both := u.Scheme + u.Port(); both == "http80" || both == "https443" {
		at.host = strings.TrimSuffix(at.host, ":"+u.Port())
	}
	key = strings.TrimPrefix(u.Path, "/")
	name, _ := parseAmazon(at.host)
	at.region = name.region
	if name.bucket == "" {
		at.bucket, key, _ = strings.Cut(key, "/")
		return at, key
	}
	at.bucket = name.bucket
	at.host = strings.TrimPrefix(at.host, name.bucket+".")
	at.virtual = !strings.Contains(name.bucket, ".") // Amazon's certificates cover only one label
	return at, key
}

// url returns the address of a key, or of the bucket if key is empty.
func (e endpoint) url(key string, query url.Values) *url.URL {
	u := &url.URL{Scheme: e.scheme, Host: e.host}
	switch {
	case e.virtual:
		u.Host = e.bucket + "." + e.host
		u.Path = "/" + key
	case key == "":
		u.Path = "/" + e.bucket
	default:
		u.Path = "/" + e.bucket + "/" + key
	}
	u.RawPath = sign.Escape(u.Path, true)
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20")
	return u
}

// inRegion returns the endpoint for another region. At Amazon, each has a host of its own.
func (e endpoint) inRegion(region string) endpoint {
	e.region = region
	name, ok := parseAmazon(e.host)
	if !ok || strings.HasPrefix(name.service, "s3-accelerate") {
		return e
	}
	host := name.service + "." + region + name.domain
	if moved, _ := parseAmazon(host); moved.region == region {
		e.host = host
	}
	return e
}

// amazonName is the parts of a host name of Amazon's S3. The bucket and the region may be empty.
type amazonName struct{ bucket, service, region, domain string }

// Other names under amazonaws.com can belong to any of Amazon's customers.
var amazonPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(.+)\.)?` +
		`(s3(?:-fips|-accelerate)?(?:\.dualstack)?)` +
		`(?:[.-]([a-z]{2}(?:-[a-z]+)+-[0-9]+)|-external-1)?` +
		`(\.amazonaws\.com(?:\.cn)?)$`)
})

func parseAmazon(host string) (amazonName, bool) {
	m := amazonPattern().FindStringSubmatch(host)
	if m == nil {
		return amazonName{}, false
	}
	return amazonName{bucket: m[1], service: m[2], region: m[3], domain: m[4]}, true
}
