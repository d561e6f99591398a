package wake

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"
)

// An S3Key is an access key of an S3 service, such as another wakefs.
type S3Key struct {
	ID     string
	Secret string
	Region string // of the bucket; us-east-1 if empty
}

// SignS3 returns a copy of r with an AWS Signature Version 4, for [Context.HTTP] to send. The
// signature covers the method, the URL, the headers and the body, and servers accept it for 15
// minutes. The URL may be escaped in any valid way; the copy has it as S3 requires.
//
// SignS3 reads the request's range of BodyFile, which counts against the read budget. It does not
// if r has the header X-Amz-Content-Sha256, with the body's digest or UNSIGNED-PAYLOAD.
func (c *Context) SignS3(r Request, key S3Key) (Request, error) {
	const algorithm, digestHeader = "AWS4-HMAC-SHA256", "x-amz-content-sha256"
	u, err := canonicalURL(r.URL)
	if err != nil {
		return Request{}, err
	}
	header := map[string]string{}
	for name, value := range r.Header {
		header[strings.ToLower(name)] = value
	}
	if header[digestHeader] == "" {
		header[digestHeader], err = c.bodyDigest(&r)
		if err != nil {
			return Request{}, err
		}
	}
	now := c.Now().UTC().Format("20060102T150405Z")
	header["x-amz-date"] = now
	header["host"] = u.Host
	delete(header, "authorization") // of an earlier signature

	names := slices.Sorted(maps.Keys(header))
	lines := []string{cmp.Or(r.Method, "GET"), u.RawPath, u.RawQuery}
	for _, name := range names {
		words := strings.FieldsFunc(header[name], func(c rune) bool { return c == ' ' || c == '\t' })
		lines = append(lines, name+":"+strings.Join(words, " "))
	}
	signed := strings.Join(names, ";")
	lines = append(lines, "", signed, header[digestHeader])
	digest := sha256.Sum256([]byte(strings.Join(lines, "\n")))

	scope := now[:8] + "/" + cmp.Or(key.Region, "us-east-1") + "/s3/aws4_request"
	text := fmt.Sprintf("%s\n%s\n%s\n%x", algorithm, now, scope, digest)
	mac := []byte("AWS4" + key.Secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		h := hmac.New(sha256.New, mac)
		h.Write([]byte(part))
		mac = h.Sum(nil)
	}
	header["Authorization"] = fmt.Sprintf("%s Credential=%s/%s,SignedHeaders=%s,Signature=%x",
		algorithm, key.ID, scope, signed, mac)
	delete(header, "host") // the node sets it
	r.URL = u.String()
	r.Header = header
	return r, nil
}

// bodyDigest returns the SHA-256 digest of a request's body, in hexadecimal.
func (c *Context) bodyDigest(r *Request) (string, error) {
	if r.BodyFile == "" {
		return fmt.Sprintf("%x", sha256.Sum256(r.Body)), nil
	}
	f, err := c.Open(r.BodyFile)
	if err != nil {
		return "", err
	}
	defer f.Close()
	size, err := r.bodySize(f)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, err = io.CopyBuffer(h, io.NewSectionReader(f, r.BodyOffset, size), f.copyBuffer())
	return hex.EncodeToString(h.Sum(nil)), err
}

// canonicalURL parses a URL, and gives its Host, RawPath and RawQuery the form that is signed.
func canonicalURL(raw string) (*url.URL, error) {
	// The messages leave out the URL, whose query must not be logged.
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" || strings.Contains(raw, "#") {
		return nil, fmt.Errorf("sign: the URL is malformed; it needs a scheme, a host, "+
			"and names escaped by url.PathEscape: %w", fs.ErrInvalid)
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("sign: the URL's query is malformed; "+
			"escape its values by url.QueryEscape: %w", fs.ErrInvalid)
	}
	byEscaped := func(a, b string) int { return strings.Compare(escapeS3(a), escapeS3(b)) }
	var pairs []string
	for _, name := range slices.SortedFunc(maps.Keys(query), byEscaped) {
		slices.SortFunc(query[name], byEscaped)
		for _, value := range query[name] {
			pairs = append(pairs, escapeS3(name)+"="+escapeS3(value))
		}
	}
	u.Host = strings.ToLower(u.Host)
	u.Path = cmp.Or(u.Path, "/")
	u.RawPath = strings.ReplaceAll(escapeS3(u.Path), "%2F", "/")
	u.RawQuery = strings.Join(pairs, "&")
	return u, nil
}

// escapeS3 percent-encodes all but the unreserved characters of RFC 3986.
func escapeS3(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
