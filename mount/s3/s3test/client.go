// Package s3test is a minimal S3 client for tests and benchmarks. It sends requests exactly as they
// are given, which SDKs do not, and costs little to compile and to run.
//
// It signs with the server's own code, so it cannot judge signatures. Package sdktest does.
package s3test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// Client sends requests to one endpoint. It is safe for concurrent use.
type Client struct {
	Endpoint      string // scheme and host
	KeyID, Secret string // without them, requests are not signed
	HTTP          *http.Client
}

// New returns a Client that keeps many connections open, and uses no proxy.
func New(endpoint, keyID, secret string) *Client {
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true, IdleConnTimeout: 10 * time.Second}
	return &Client{endpoint, keyID, secret, &http.Client{Transport: transport}}
}

// Request returns a signed request. target is BUCKET/KEY, not escaped, and perhaps a query after a
// question mark. headers are names and values in turn.
func (c *Client) Request(
	ctx context.Context, method, target string, body []byte, headers ...string,
) (*http.Request, error) {
	path, query, _ := strings.Cut(target, "?")
	r, err := http.NewRequestWithContext(ctx, method, c.Endpoint+"/"+sign.Escape(path, true), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = query
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = cmp.Or(r.Header.Get("Host"), r.Host)
	if c.KeyID == "" {
		return r, nil
	}
	return r, sign.Sign(r, c.KeyID, c.Secret, time.Now())
}

// Response is a response with its whole body.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Do sends a request; see Request. Any status is a success.
func (c *Client) Do(ctx context.Context, method, target string, body []byte, headers ...string) (*Response, error) {
	r, err := c.Request(ctx, method, target, body, headers...)
	if err != nil {
		return nil, err
	}
	return c.Send(r)
}

// Send sends a request and reads the response.
func (c *Client) Send(r *http.Request) (*Response, error) {
	res, err := c.HTTP.Do(r)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	b := bytes.NewBuffer(make([]byte, 0, min(max(res.ContentLength, 0), 1<<20)+bytes.MinRead))
	_, err = io.Copy(b, res.Body)
	return &Response{res.StatusCode, res.Header, b.Bytes()}, err
}

// OK is Do, but any status from 300 on is an error.
func (c *Client) OK(ctx context.Context, method, target string, body []byte, headers ...string) (*Response, error) {
	res, err := c.Do(ctx, method, target, body, headers...)
	if err == nil && res.Status >= 300 {
		err = fmt.Errorf("%s %s: %d %.500s", method, target, res.Status, res.Body)
	}
	return res, err
}

// Text returns the text of the first element with a name in the body, or "".
func (r *Response) Text(element string) (text string) {
	if i := bytes.Index(r.Body, []byte("<"+element+">")); i >= 0 && xml.Unmarshal(r.Body[i:], &text) == nil {
		return text
	}
	return ""
}

// List returns all keys and common prefixes of a listing with these parameters, page by page.
func (c *Client) List(ctx context.Context, bucket string, query url.Values) (keys, prefixes []string, err error) {
	for token := ""; ; {
		res, err := c.OK(ctx, "GET", bucket+"?list-type=2&"+query.Encode()+token, nil)
		if err != nil {
			return nil, nil, err
		}
		var page struct {
			Keys                  []string `xml:"Contents>Key"`
			Prefixes              []string `xml:"CommonPrefixes>Prefix"`
			NextContinuationToken string
		}
		err = xml.Unmarshal(res.Body, &page)
		keys, prefixes = append(keys, page.Keys...), append(prefixes, page.Prefixes...)
		if err != nil || page.NextContinuationToken == "" {
			return keys, prefixes, err
		}
		token = "&continuation-token=" + url.QueryEscape(page.NextContinuationToken)
	}
}
