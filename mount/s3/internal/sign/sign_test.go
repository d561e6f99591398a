package sign

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/fault"
)

// Real clients judge the signatures, in package sdktest. These tests are about what is refused.

var now = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

func signedRequest(t testing.TB, at time.Time) string {
	r, _ := http.NewRequest("PUT", "http://host/bucket/a%20b?tagging", nil)
	r.Header.Set("X-Amz-Meta-A", "one")
	var text strings.Builder
	if err := Sign(r, "KEY", "secret", at); err != nil || r.Write(&text) != nil {
		t.Fatal(err)
	}
	return text.String()
}

// check returns the request in text, and why it is refused. It returns nil if that is no request
// that claims to be signed.
func check(text string) (*http.Request, error) {
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		return nil, nil
	}
	c, err := Parse(r, r.URL.Query(), r.URL.EscapedPath(), now)
	if c == nil && err == nil {
		return nil, nil
	} else if err == nil {
		err = c.Verify("secret")
	}
	return r, err
}

func TestChangedRequests(t *testing.T) {
	good := signedRequest(t, now)
	if r, err := check(good); r == nil || err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]fault.Code{
		strings.Replace(good, "PUT", "GET", 1):                            fault.SignatureDoesNotMatch,
		strings.Replace(good, "a%20b", "a+b", 1):                          fault.SignatureDoesNotMatch,
		strings.Replace(good, "?tagging", "", 1):                          fault.SignatureDoesNotMatch,
		strings.Replace(good, "Host: host", "Host: proxy", 1):             fault.SignatureDoesNotMatch,
		strings.Replace(good, ": one", ": two", 1):                        fault.SignatureDoesNotMatch,
		strings.Replace(good, "\r\n\r\n", "\r\nX-Amz-Acl: x\r\n\r\n", 1):  fault.AccessDenied,
		strings.Replace(good, "SignedHeaders=host;", "SignedHeaders=", 1): fault.AuthorizationInvalid,
		strings.Replace(good, "/s3/", "/sts/", 1):                         fault.AuthorizationInvalid,
		signedRequest(t, now.Add(-16*time.Minute)):                        fault.TimeTooSkewed,
		signedRequest(t, now.Add(16*time.Minute)):                         fault.TimeTooSkewed,
	} {
		if _, err := check(text); !want.Matches(err) {
			t.Errorf("%v, want %s:\n%s", err, want.Name, text)
		}
	}
}

func FuzzSignature(f *testing.F) {
	f.Add(signedRequest(f, now))
	link := Presign("PUT", &url.URL{Scheme: "http", Host: "host"}, "/bucket/a b", "KEY", "secret", now, time.Hour)
	f.Add("PUT " + strings.TrimPrefix(link, "http://host") + " HTTP/1.1\r\nHost: host\r\n\r\n")
	f.Add(fmt.Sprintf("GET /b/k?AWSAccessKeyId=KEY&Signature=x&Expires=%d&x-amz-a=1 HTTP/1.1\r\nHost: host\r\n\r\n",
		now.Unix()))
	f.Fuzz(func(t *testing.T, text string) {
		r, err := check(text)
		if err != nil && fault.From(err).Status >= 500 {
			t.Error(err)
		}
		if r != nil && err == nil && (r.Method != "PUT" || r.URL.Path != "/bucket/a b" || r.Host != "host") {
			t.Errorf("%s %s%s is accepted", r.Method, r.Host, r.URL)
		}
	})
}

func FuzzChunks(f *testing.F) {
	c := &Claim{signature: "seed", time: "20300102T030405Z", scope: "20300102/r/s3/aws4_request"}
	c.deriveKey("secret")
	body, last := "", c.signature
	for _, data := range []string{"some", " data", ""} {
		last = c.sign(algorithm + "-PAYLOAD\n" + c.time + "\n" + c.scope + "\n" + last + "\n" + emptyHash + "\n" + hashOf(data))
		body += fmt.Sprintf("%x;chunk-signature=%s\r\n%s\r\n", len(data), last, data)
	}
	f.Add(body, true)
	f.Add(strings.Replace(body, "some", "same", 1), true)
	f.Add(body[:strings.Index(body, "\r\n0;")+2], true)
	f.Add("9\r\nsome data\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n", false)
	f.Fuzz(func(t *testing.T, text string, signed bool) {
		h := http.Header{hashHeader: {"STREAMING-UNSIGNED-PAYLOAD-TRAILER"}}
		if signed {
			h.Set(hashHeader, "STREAMING-"+algorithm+"-PAYLOAD")
		}
		b, err := NewBody(strings.NewReader(text), -1, h, c)
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(b)
		if err != nil && (text == body || fault.From(err).Status >= 500) || err == nil && signed &&
			string(data) != "some data" {
			t.Errorf("%q, %v", data, err)
		}
	})
}

func FuzzPolicy(f *testing.F) {
	f.Add(`{"expiration": "2031-01-01T00:00:00Z", "conditions": [{"bucket": "b"}, ["starts-with", "$key", ""], ["content-length-range", 1, 9]]}`)
	f.Fuzz(func(t *testing.T, policy string) {
		form := Form{"policy": base64.StdEncoding.EncodeToString([]byte(policy)), "bucket": "b", "key": "k"}
		if sizes, err := CheckPolicy(form, now); err != nil && fault.From(err).Status >= 500 || sizes.Min < 0 ||
			sizes.Max < 0 {
			t.Error(sizes, err)
		}
	})
}
