package s3

import (
	"encoding/base64"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

const maxPage = 1000 // keys, uploads or parts

// parseCount parses a parameter that limits a list. It is at most, and by default, limit.
func parseCount(name, value string, limit int) (int, error) {
	if value == "" {
		return limit, nil
	}
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		return 0, fault.InvalidArgument.New("%s is not a number from 0 to 2147483647", name)
	}
	return min(int(n), limit), nil
}

// keyEncoding returns how the request wants keys written. XML cannot carry all of them as they are.
func (c *call) keyEncoding() (func(string) string, error) {
	switch c.query.Get("encoding-type") {
	case "":
		return func(key string) string { return key }, nil
	case "url":
		return func(key string) string { return sign.Escape(key, true) }, nil
	}
	return nil, fault.InvalidArgument.New("the only encoding-type is url")
}

// page is a listing and the response that is being made of it.
type page struct {
	objects.Listing
	*document
	encode func(string) string
}

// listPage lists the keys behind after, and begins the response with what all kinds have in common.
func (c *call) listPage(root, after string) (*page, error) {
	q := objects.Query{Prefix: c.query.Get("prefix"), Delimiter: c.query.Get("delimiter"), After: after}
	p := &page{document: newDocument(root, true)}
	var err error
	if q.Max, err = parseCount("max-keys", c.query.Get("max-keys"), maxPage); err != nil {
		return nil, err
	}
	if p.encode, err = c.keyEncoding(); err != nil {
		return nil, err
	}
	if p.Listing, err = c.objects.List(c.ctx, c.cred, c.Bucket, q); err != nil {
		return nil, err
	}
	p.b = slices.Grow(p.b, (len(p.Last)+256)*len(p.Objects))
	p.text("Name", c.Bucket)
	if c.Operation == "ListObjects" { // its clients do not decode the prefix
		p.text("Prefix", q.Prefix)
	} else {
		p.text("Prefix", p.encode(q.Prefix))
	}
	p.optional("Delimiter", p.encode(q.Delimiter))
	p.number("MaxKeys", int64(q.Max))
	p.optional("EncodingType", c.query.Get("encoding-type"))
	p.flag("IsTruncated", p.Truncated)
	return p, nil
}

// entries adds the objects, as elements of that name, and the common prefixes.
func (p *page) entries(element string, owners bool) *document {
	for i := range p.Objects {
		a := &p.Objects[i].Attr
		p.open(element)
		p.text("Key", p.encode(p.Objects[i].Name))
		if element == "Version" {
			p.b = append(p.b, "<VersionId>null</VersionId><IsLatest>true</IsLatest>"...)
		}
		p.time("LastModified", a.Mtime)
		d := checksum.Of(a)
		p.etag(&d)
		if a.IsDir() {
			p.number("Size", 0)
		} else {
			p.number("Size", a.Size)
		}
		p.b = append(p.b, "<StorageClass>STANDARD</StorageClass>"...)
		if owners {
			p.user("Owner", a.UID)
		}
		p.close()
	}
	p.commonPrefixes(p.Prefixes, p.encode)
	return p.document
}

func (x *document) commonPrefixes(prefixes []string, encode func(string) string) {
	for _, prefix := range prefixes {
		x.open("CommonPrefixes")
		x.text("Prefix", encode(prefix))
		x.close()
	}
}

func (c *call) listV1() error {
	p, err := c.listPage("ListBucketResult", c.query.Get("marker"))
	if err != nil {
		return err
	}
	p.text("Marker", p.encode(c.query.Get("marker")))
	if p.Truncated {
		p.text("NextMarker", p.encode(p.Last))
	}
	return c.send(p.entries("Contents", true))
}

// listV2 uses the last key as its token, so that any node can continue.
func (c *call) listV2() error {
	after, token := c.query.Get("start-after"), c.query.Get("continuation-token")
	if token != "" {
		key, err := base64.RawURLEncoding.DecodeString(token)
		after = string(key)
		if err != nil {
			return fault.InvalidArgument.New("the continuation token is not one that a listing has returned")
		}
	}
	p, err := c.listPage("ListBucketResult", after)
	if err != nil {
		return err
	}
	p.number("KeyCount", int64(len(p.Objects)+len(p.Prefixes)))
	p.optional("StartAfter", p.encode(c.query.Get("start-after")))
	if c.query.Has("continuation-token") {
		p.text("ContinuationToken", token)
	}
	if p.Truncated {
		p.text("NextContinuationToken", base64.RawURLEncoding.EncodeToString([]byte(p.Last)))
	}
	return c.send(p.entries("Contents", c.query.Get("fetch-owner") == "true"))
}

// listVersions lists each object as its only version.
func (c *call) listVersions() error {
	p, err := c.listPage("ListVersionsResult", c.query.Get("key-marker"))
	if err != nil {
		return err
	}
	p.text("KeyMarker", p.encode(c.query.Get("key-marker")))
	p.text("VersionIdMarker", c.query.Get("version-id-marker"))
	if p.Truncated {
		p.text("NextKeyMarker", p.encode(p.Last))
		p.text("NextVersionIdMarker", "null")
	}
	return c.send(p.entries("Version", true))
}
