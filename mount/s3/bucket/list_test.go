package bucket

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// listing sends a page of encoded keys, which is the last if next is empty.
func listing(next string, keys ...string) http.HandlerFunc {
	body := "<ListBucketResult><EncodingType>url</EncodingType>"
	body += fmt.Sprintf("<IsTruncated>%v</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", next != "", next)
	for _, key := range keys {
		body += "<Contents><Key>" + key + "</Key></Contents>"
	}
	return respond(200, body+"</ListBucketResult>")
}

func TestListings(t *testing.T) {
	const begun = "<ListBucketResult><Contents><Key>site/a+%</Key></Contents>"
	virtual(t, "uneven pages", func(t *testing.T) {
		m := newMock(t, Config{},
			listing("1+/=", "site/", "site/a+b", "site%2Fa%2Bb"),
			respond(200, begun),
			listing("2"),
			listing("", "site/a%2Bb", "site/b/", "site/b/c"))
		wantNames(t, m, "", "a b", "a+b", "b/c")
		for i, token := range []string{"", "1+/=", "1+/=", "2"} {
			if got := m.seen()[i].URL.Query().Get("continuation-token"); got != token {
				t.Errorf("request %d has the token %q, want %q", i, got, token)
			}
		}
	})
	virtual(t, "not encoded", func(t *testing.T) {
		wantNames(t, newMock(t, Config{}, respond(200, begun+"</ListBucketResult>")), "", "a+%")
	})
	for name, script := range map[string][]http.HandlerFunc{
		"cut":            {respond(200, begun)},
		"no token":       {respond(200, begun+"<IsTruncated>true</IsTruncated></ListBucketResult>")},
		"same token":     {listing("1", "site/a")},
		"cycle":          {listing("1"), listing("2"), listing("1"), listing("2"), listing("")},
		"other prefix":   {listing("", "site2/a")},
		"other document": {respond(200, "<ListAllMyBucketsResult/>")},
	} {
		virtual(t, name, func(t *testing.T) {
			want(t, list(t.Context(), newMock(t, Config{}, script...)), fs.KindUnavailable)
		})
	}
	virtual(t, "huge page", func(t *testing.T) {
		huge := listing("", "site/"+strings.Repeat("a", maxPage))
		wantNames(t, newMock(t, Config{}, huge, listing("", "site/a")), "", "a")
	})
}
