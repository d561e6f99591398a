package bucket

import (
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func moveTo(location string) http.HandlerFunc {
	return refuse(307, "TemporaryRedirect", "Location: "+location)
}

// destination returns the host of a request, and the region that it is signed for.
func destination(r *http.Request) string {
	return r.Host + " " + strings.Split(r.Header.Get("Authorization"), "/")[2]
}

func TestRedirectsFollowed(t *testing.T) {
	malformed := respond(400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>")
	for _, c := range []struct {
		name, url  string
		server     http.HandlerFunc
		to         string
		remembered bool
	}{
		{"region", "https://s3.test/bkt", malformed, "s3.test eu-west-1", true},
		{"region at Amazon", "https://bkt.s3.amazonaws.com", malformed, "bkt.s3.eu-west-1.amazonaws.com eu-west-1", true},
		{"301", "https://s3.dualstack.us-east-2.amazonaws.com/bkt",
			refuse(301, "PermanentRedirect", "X-Amz-Bucket-Region: eu-west-1"),
			"s3.dualstack.eu-west-1.amazonaws.com eu-west-1", true},
		{"301 without the header", "https://s3.amazonaws.com/bkt",
			respond(301, "<Error><Code>PermanentRedirect</Code><Endpoint>bkt.s3-us-west-2.amazonaws.com</Endpoint></Error>"),
			"s3.us-west-2.amazonaws.com us-west-2", true},
		{"newer region", "https://s3.amazonaws.com/bkt",
			refuse(400, "IllegalLocationConstraintException", "X-Amz-Bucket-Region: ap-east-1"),
			"s3.ap-east-1.amazonaws.com ap-east-1", true},
		{"307 at Amazon", "https://bkt.s3.amazonaws.com", moveTo("https://bkt.s3-us-west-2.amazonaws.com/a"),
			"bkt.s3-us-west-2.amazonaws.com us-west-2", false},
		{"bucket in the host", "https://s3.test/bkt", refuse(403, "SecondLevelDomainForbidden"), "bkt.s3.test us-east-1", true},
		{"307 to https", "http://s3.test/bkt", moveTo("https://s3.test:9000/bkt/a"), "s3.test:9000 us-east-1", false},
	} {
		virtual(t, c.name, func(t *testing.T) {
			m := newMock(t, Config{URL: c.url}, c.server, healthy)
			want(t, m.Put(t.Context(), "a", noise(expectFrom)), success)
			want(t, get(t.Context(), m), success)
			retry := destination(m.seen()[1])
			next := destination(m.seen()[2])
			if retry != c.to || c.remembered != (next == c.to) {
				t.Errorf("the retry went to %q and the next call to %q", retry, next)
			}
		})
	}
}

func TestRedirectsRefused(t *testing.T) {
	for location, from := range map[string]string{
		"http://s3.test/bkt/a":                         "https://s3.test/bkt",
		"https://other.test/bkt/a":                     "https://s3.test/bkt",
		"https://s3.test/other/a":                      "https://s3.test/bkt",
		"/bkt/other":                                   "https://s3.test/bkt",
		"https://s3.amazonaws.com/bkt/a":               "https://s3.test/bkt",
		"https://other.s3.amazonaws.com/bkt/a":         "https://s3.amazonaws.com/bkt",
		"https://s3.eu-west-1.elb.amazonaws.com/bkt/a": "https://s3.amazonaws.com/bkt",
		"https://s3.amazonaws.com.test/bkt/a":          "https://s3.amazonaws.com/bkt",
	} {
		virtual(t, location, func(t *testing.T) {
			m := newMock(t, Config{URL: from}, moveTo(location), healthy)
			want(t, put(t.Context(), m), fs.KindUnavailable, "not safe")
		})
	}
	virtual(t, "loop", func(t *testing.T) {
		m := newMock(t, Config{}, moveTo("/bkt/site/a"))
		want(t, put(t.Context(), m), fs.KindUnavailable, "keeps redirecting")
	})
	virtual(t, "region was given", func(t *testing.T) {
		m := newMock(t, Config{Region: "here"}, refuse(301, "PermanentRedirect", "X-Amz-Bucket-Region: there"), healthy)
		want(t, put(t.Context(), m), fs.KindInvalid, "region there, not in here")
	})
}
