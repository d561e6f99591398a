// Package sign verifies the signatures of S3 requests, of their bodies and of upload forms, and
// makes signed requests and presigned URLs.
//
// Parse or ParseForm returns the Claim of a request. The caller looks up the secret of its key and
// calls Verify. Only then may it trust the request, and read its body through NewBody.
package sign

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	timeFormat = "20060102T150405Z"
	unsigned   = "UNSIGNED-PAYLOAD"
	emptyHash  = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
	hashHeader = "X-Amz-Content-Sha256"

	maxSkew = 15 * time.Minute
	// MaxExpiry is the longest life of a presigned URL.
	MaxExpiry = 7 * 24 * time.Hour
)

// Claim says which key is supposed to have signed a request.
type Claim struct {
	KeyID string

	signature string
	text      string // what is signed, if that is not a canonical request

	// For version 4.
	scope, time string
	paths       []string // the forms of the path that the client may have signed
	method      string
	canonical   string // the canonical request after the path
	key         []byte // set by Verify
}

// Parse returns the claim in a request's headers or query, or nil if it is not signed. resource is
// the escaped path with the bucket in it, even if the request has that in its host.
func Parse(r *http.Request, query url.Values, resource string, now time.Time) (*Claim, error) {
	header, inHeader := r.Header["Authorization"]
	v4, v2 := query.Has("X-Amz-Algorithm"), query.Has("AWSAccessKeyId")
	switch {
	case inHeader && v4, inHeader && v2, v4 && v2:
		return nil, fault.InvalidArgument.New("the request is signed in more than one way")
	case v4:
		return parseQuery(r, query, now)
	case v2:
		return parseQueryV2(r, query, resource, now)
	case !inHeader || header[0] == "":
		return nil, nil
	}
	return parseHeader(r, header[0], query, now)
}

func parseHeader(r *http.Request, header string, query url.Values, now time.Time) (*Claim, error) {
	fields, ok := strings.CutPrefix(header, algorithm+" ")
	if !ok {
		return nil, fault.InvalidRequest.New(
			// SDKs match this
			"The authorization mechanism you have provided is not supported. Please use %s.", algorithm)
	}
	var credential, names, signature string
	for field := range strings.SplitSeq(fields, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(field), "="); name {
		case "Credential":
			credential = value
		case "SignedHeaders":
			names = value
		case "Signature":
			signature = value
		}
	}
	at, err := time.Parse(timeFormat, r.Header.Get("X-Amz-Date"))
	if err != nil && r.Header.Get("X-Amz-Date") == "" {
		if at, err = time.Parse(time.RFC1123Z, r.Header.Get("Date")); err != nil {
			at, err = http.ParseTime(r.Header.Get("Date"))
		}
	}
	if err != nil {
		return nil, fault.AccessDenied.New("the request needs a valid x-amz-date or Date header")
	}
	if now.Sub(at).Abs() > maxSkew {
		return nil, fault.TimeTooSkewed.New("the request is dated %s, but the server's time is %s; set the clock",
			at.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	hash := r.Header.Get(hashHeader)
	if hash == "" && r.ContentLength != 0 {
		return nil, fault.InvalidRequest.New("a request with a body needs x-amz-content-sha256: its hash, or %s", unsigned)
	}
	c, err := newClaim(credential, signature, at)
	if err != nil {
		return nil, err
	}
	return c, c.canonicalize(r, query, names, cmp.Or(hash, emptyHash))
}

func parseQuery(r *http.Request, query url.Values, now time.Time) (*Claim, error) {
	at, err := time.Parse(timeFormat, query.Get("X-Amz-Date"))
	seconds, syntax := strconv.ParseInt(query.Get("X-Amz-Expires"), 10, 32)
	life := time.Duration(seconds) * time.Second
	switch {
	case err != nil || syntax != nil || query.Get("X-Amz-Algorithm") != algorithm:
		return nil, fault.InvalidArgument.New("the URL needs a valid X-Amz-Algorithm, X-Amz-Date and X-Amz-Expires")
	case life > MaxExpiry:
		return nil, fault.AccessDenied.New("a presigned URL can be valid for at most seven days")
	case now.After(at.Add(life)):
		return nil, fault.AccessDenied.New("the URL has expired")
	case at.Sub(now) > maxSkew:
		return nil, fault.AccessDenied.New("the URL is not valid yet")
	}
	c, err := newClaim(query.Get("X-Amz-Credential"), query.Get("X-Amz-Signature"), at)
	if err != nil {
		return nil, err
	}
	names, hash := query.Get("X-Amz-SignedHeaders"), cmp.Or(query.Get(hashHeader), unsigned)
	if strings.Contains(names, "x-amz-content-sha256") {
		hash = r.Header.Get(hashHeader)
	}
	return c, c.canonicalize(r, query, names, hash)
}

// newClaim parses a credential, KEY/DAY/REGION/s3/aws4_request. Any region will do.
func newClaim(credential, signature string, at time.Time) (*Claim, error) {
	c := &Claim{signature: signature, time: at.UTC().Format(timeFormat)}
	c.KeyID, c.scope, _ = strings.Cut(credential, "/")
	if signature == "" || strings.Count(c.scope, "/") != 3 || !strings.HasSuffix(c.scope, "/s3/aws4_request") ||
		!strings.HasPrefix(c.scope, c.time[:8]+"/") {
		return nil, fault.AuthorizationInvalid.New(
			"the request needs a signature, and a credential of the form KEY/%s/REGION/s3/aws4_request", c.time[:8])
	}
	return c, nil
}

// canonicalize builds the canonical request. names lists the signed headers.
func (c *Claim) canonicalize(r *http.Request, query url.Values, names, hash string) error {
	signed := strings.Split(names, ";")
	if !slices.Contains(signed, "host") || len(signed) > len(r.Header)+8 || !slices.IsSorted(signed) ||
		len(slices.Compact(slices.Clone(signed))) != len(signed) {
		return fault.AuthorizationInvalid.New("the signed headers must include host, and be sorted and distinct")
	}
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Amz-") && name != hashHeader &&
			!slices.ContainsFunc(signed, func(s string) bool { return strings.EqualFold(s, name) }) {
			return fault.AccessDenied.New("the header %s is not signed", strings.ToLower(name))
		}
	}
	b := appendQuery(make([]byte, 0, 512), query)
	for _, name := range signed {
		if name != strings.ToLower(name) {
			return fault.AuthorizationInvalid.New("the signed header %q is not in lower case", name)
		}
		b = append(append(append(b, '\n'), name...), ':')
		for i, value := range headerValues(r, name) {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendFolded(b, value)
		}
	}
	c.method, c.canonical = r.Method, string(b)+"\n\n"+names+"\n"+hash
	c.paths = []string{Escape(r.URL.Path, true)}
	if sent, _, _ := strings.Cut(r.RequestURI, "?"); sent != c.paths[0] && strings.HasPrefix(sent, "/") {
		c.paths = append(c.paths, sent)
	}
	return nil
}

// headerValues also finds the headers that net/http moves elsewhere.
func headerValues(r *http.Request, name string) []string {
	switch name {
	case "host":
		return []string{r.Host}
	case "transfer-encoding":
		return r.TransferEncoding
	}
	return r.Header.Values(name)
}

// appendFolded appends a header's value with each run of spaces as one.
func appendFolded(b []byte, value string) []byte {
	for i := range len(value) {
		if value[i] != ' ' || i > 0 && value[i-1] != ' ' {
			b = append(b, value[i])
		}
	}
	return b
}

// appendQuery appends the canonical query.
func appendQuery(b []byte, query url.Values) []byte {
	var pairs [][2]string
	for name, values := range query {
		for _, v := range values {
			if name != "X-Amz-Signature" {
				pairs = append(pairs, [2]string{Escape(name, false), Escape(v, false)})
			}
		}
	}
	slices.SortFunc(pairs, func(p, q [2]string) int { return slices.Compare(p[:], q[:]) })
	for i, p := range pairs {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, p[0]...), '='), p[1]...)
	}
	return b
}

func isUnreserved(c byte) bool {
	letter := 'a' <= c|0x20 && c|0x20 <= 'z'
	digit := '0' <= c && c <= '9'
	return letter || digit || c == '-' || c == '_' || c == '.' || c == '~'
}

// Escape percent-encodes all but the unreserved characters of RFC 3986 and, in a path, slashes.
func Escape(s string, path bool) string {
	var b []byte
	for i := range len(s) {
		c := s[i]
		separator := path && c == '/'
		if separator || isUnreserved(c) {
			if b != nil {
				b = append(b, c)
			}
			continue
		}
		if b == nil {
			b = append(make([]byte, 0, len(s)+16), s[:i]...)
		}
		b = append(b, '%', "0123456789ABCDEF"[c>>4], "0123456789ABCDEF"[c&15])
	}
	if b == nil {
		return s
	}
	return string(b)
}

// Verify checks the signature against the key's secret.
func (c *Claim) Verify(secret string) error {
	mismatch := func(details ...[2]string) error {
		e := fault.SignatureDoesNotMatch.New(
			"the signature is wrong; check the secret key, and that no proxy changes the host or the path")
		e.Details = details
		return e
	}
	if c.scope == "" {
		if !equal(c.signature, signV2(secret, c.text)) {
			return mismatch([2]string{"StringToSign", c.text})
		}
		return nil
	}
	c.deriveKey(secret)
	if c.paths == nil && equal(c.signature, c.sign(c.text)) {
		return nil
	} else if c.paths == nil {
		return mismatch()
	}
	for _, path := range c.paths {
		if equal(c.signature, c.sign(c.stringToSign(path))) {
			return nil
		}
	}
	return mismatch([2]string{"StringToSign", c.stringToSign(c.paths[0])},
		[2]string{"CanonicalRequest", c.request(c.paths[0])})
}

func (c *Claim) request(path string) string { return c.method + "\n" + path + "\n" + c.canonical }

func (c *Claim) stringToSign(path string) string {
	return algorithm + "\n" + c.time + "\n" + c.scope + "\n" + hashOf(c.request(path))
}

func (c *Claim) deriveKey(secret string) {
	c.key = []byte("AWS4" + secret)
	for part := range strings.SplitSeq(c.scope, "/") {
		c.key = mac(c.key, part)
	}
}

func (c *Claim) sign(text string) string { return hex.EncodeToString(mac(c.key, text)) }

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}

func equal(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }
