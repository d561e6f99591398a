package bucket

import (
	"context"
	"encoding/xml"
	"io"
	"math/bits"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// maxPage is in bytes. A page has up to 1,000 keys of 1,024 bytes, which encoding can triple.
	maxPage = 8 << 20

	adviceList = "check that the server supports ListObjectsV2"
)

// page is a response to ListObjectsV2.
type page struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	EncodingType          string
	IsTruncated           bool
	NextContinuationToken string
	Contents              []struct {
		Key          string
		Size         int64
		LastModified time.Time
	}
}

// List implements Bucket. It reads a page to its end before it visits any of it, so a retry repeats
// no object and a slow visitor holds no connection.
func (s *S3) List(ctx context.Context, prefix string, visit func(Object) error) error {
	var token string
	var landmark string          // an earlier token, which a cycle comes back to (Brent's method)
	var previous map[string]bool // the keys of the page before, which the next may overlap
	for number := uint(1); ; number++ {
		p, err := s.fetchPage(ctx, prefix, token)
		if err != nil {
			return err
		}
		current := make(map[string]bool, len(p.Contents))
		for _, entry := range p.Contents {
			repeated := previous[entry.Key] || current[entry.Key]
			current[entry.Key] = true
			if repeated || strings.HasSuffix(entry.Key, "/") {
				continue
			}
			o := Object{Name: entry.Key[len(s.prefix):], Size: entry.Size, Modified: entry.LastModified}
			if err := visit(o); err != nil {
				return err
			}
		}
		if !p.IsTruncated {
			return nil
		}
		token = p.NextContinuationToken
		if token == "" || token == landmark {
			return fs.Errorf(opList, fs.KindUnavailable, prefix, "the listing does not advance; "+adviceList)
		}
		if bits.OnesCount(number) == 1 {
			landmark = token
		}
		if len(current) > 0 {
			previous = current
		}
	}
}

// fetchPage returns a page whose keys are decoded, and begin with both prefixes.
func (s *S3) fetchPage(ctx context.Context, prefix, token string) (*page, error) {
	query := url.Values{"list-type": {"2"}, "encoding-type": {"url"}, "prefix": {s.prefix + prefix}}
	if token != "" {
		query.Set("continuation-token", token)
	}
	var p *page
	read := func(res *http.Response) (f *failure) {
		p, f = s.readPage(res, s.prefix+prefix)
		return f
	}
	err := s.do(ctx, request{op: opList, name: prefix, method: http.MethodGet, query: query, read: read})
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, fs.Errorf(opList, fs.KindInvalid, prefix,
			"the server takes the bucket's name for an object's; remove the bucket from the URL's host")
	}
	return p, err
}

func (s *S3) readPage(res *http.Response, prefix string) (*page, *failure) {
	if res.StatusCode != http.StatusOK {
		return nil, s.refusal(res)
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, maxPage))
	if err != nil {
		return nil, s.broken(err)
	}
	var p page
	err = xml.Unmarshal(body, &p)
	if p.XMLName.Local == "" {
		return nil, s.explain(res, body)
	}
	if err != nil {
		return nil, transient("the listing is damaged (%s); %s", s.plain(err.Error()), adviceLink)
	}
	for i := range p.Contents {
		entry := &p.Contents[i]
		if p.EncodingType == "url" {
			entry.Key, err = url.QueryUnescape(entry.Key) // Amazon writes a space as "+"
		}
		if err != nil || !strings.HasPrefix(entry.Key, prefix) {
			return nil, final(fs.KindUnavailable, "the listing has a name that was not requested; "+adviceList)
		}
	}
	return &p, nil
}
