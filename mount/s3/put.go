package s3

import (
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// cheapBody is the size up to which reading a body costs less than checking first whether it will
// be refused, in bytes.
const cheapBody = 16 << 10

func (c *call) conditions() objects.Conditions {
	return objects.Conditions{IfMatch: c.r.Header.Get("If-Match"), IfNoneMatch: c.r.Header.Get("If-None-Match")}
}

// newWrite returns how the request's object is to be written, given these headers.
func (c *call) newWrite(h http.Header) (*objects.Write, error) {
	x, err := metadataOf(h)
	if err != nil {
		return nil, err
	}
	if header := h.Get("X-Amz-Tagging"); header != "" {
		x[objects.TagsXattr], err = parseTagHeader(header)
	}
	return &objects.Write{Ref: *c.ref(), Conditions: c.conditions(), Xattrs: x}, err
}

// input returns the request's body as data to store, with a checksum of the kind need.
func (c *call) input(need checksum.Algorithm) (*objects.Input, error) {
	if c.r.Header["Content-Length"] == nil && c.r.ContentLength == 0 {
		return nil, fault.MissingContentLength.New("the request needs a Content-Length")
	}
	body, err := c.body()
	if err != nil {
		return nil, err
	}
	v, err := checksum.NewVerifier(c.r.Header, need)
	return &objects.Input{
		Body: body, Size: body.Size, Verifier: v, Trailer: body.Trailer, Costly: body.Size < 0 || body.Size > cheapBody,
	}, err
}

func (c *call) setDigest(d *checksum.Digest) {
	c.set("ETag", d.ETag())
	c.setChecksum(d, d.Type())
}

func (c *call) putObject() error {
	if c.r.Header["X-Amz-Copy-Source"] != nil {
		c.Operation = "CopyObject"
		return c.whileChanged(c.copyObject)
	}
	w, err := c.newWrite(c.r.Header)
	if err != nil {
		return err
	}
	in, err := c.input(checksum.None)
	if err != nil {
		return err
	}
	o, err := c.objects.Put(c.ctx, w, in)
	if err == nil {
		c.setDigest(&o.Digest)
	}
	return err
}

// copySource returns the object that a request copies, if it meets the request's conditions.
func (c *call) copySource() (*objects.Ref, *objects.Object, error) {
	source, version, _ := strings.Cut(c.r.Header.Get("X-Amz-Copy-Source"), "?versionId=")
	if version != "" && version != "null" {
		return nil, nil, errNoVersion
	}
	source, err := url.QueryUnescape(source) // as at Amazon, + is a space
	ref := &objects.Ref{Cred: c.cred}
	ref.Bucket, ref.Key, _ = strings.Cut(strings.TrimPrefix(source, "/"), "/")
	if err != nil || ref.Key == "" {
		return nil, nil, fault.InvalidArgument.New("x-amz-copy-source is not BUCKET/KEY, encoded as in a URL")
	}
	if err := c.checkGrant(ref.Bucket); err != nil {
		return nil, nil, err
	}
	o, err := c.objects.Stat(c.ctx, ref, true)
	if err == nil && evaluate(c.r.Header, "X-Amz-Copy-Source-", o) != http.StatusOK {
		err = errCondition
	}
	return ref, o, err
}

// replaces reports whether a copy takes something from the request instead of the source.
func (c *call) replaces(directive string) (bool, error) {
	switch value := c.r.Header.Get(directive); value {
	case "", "COPY", "REPLACE":
		return value == "REPLACE", nil
	}
	return false, fault.InvalidArgument.New("%s is neither COPY nor REPLACE", strings.ToLower(directive))
}

// copyWrite returns how a copy of src is to be written, and whether its attributes are new.
func (c *call) copyWrite(src *objects.Object) (w *objects.Write, replaced bool, err error) {
	newMetadata, err := c.replaces("X-Amz-Metadata-Directive")
	if err != nil {
		return nil, false, err
	}
	newTags, err := c.replaces("X-Amz-Tagging-Directive")
	if err != nil {
		return nil, false, err
	}
	if w, err = c.newWrite(c.r.Header); err != nil {
		return nil, false, err
	}
	inherited := func(name, _ string) bool {
		return name == objects.TagsXattr && !newTags || name != objects.TagsXattr && !newMetadata
	}
	maps.DeleteFunc(w.Xattrs, inherited)
	for name, value := range src.Xattrs {
		if inherited(name, value) {
			w.Xattrs[name] = value
		}
	}
	return w, newMetadata || newTags, nil
}

func (c *call) copyObject() error {
	from, src, err := c.copySource()
	if err != nil {
		return err
	}
	w, replaced, err := c.copyWrite(src)
	if err != nil {
		return err
	}
	algorithm, err := checksum.ParseAlgorithm(c.r.Header.Get("X-Amz-Checksum-Algorithm"))
	if err != nil {
		return err
	}
	var o objects.Object
	switch {
	case from.Bucket != c.Bucket || from.Key != c.Key || algorithm != checksum.None && algorithm != src.Algorithm:
		w.Barriers, err = c.objects.Barriers(c.ctx, src, from, c.Bucket)
		if err != nil {
			return err
		}
		o, err = c.objects.Copy(c.ctx, w, src, algorithm)
	case replaced:
		o, err = c.objects.SetMetadata(c.ctx, w)
	default:
		err = fault.InvalidRequest.New("a copy of an object onto itself must replace its metadata or its tags")
	}
	if err != nil {
		return err
	}
	return c.sendCopyResult("CopyObjectResult", &o)
}

func (c *call) sendCopyResult(root string, o *objects.Object) error {
	x := newDocument(root, true)
	x.time("LastModified", o.Attr.Mtime)
	x.etag(&o.Digest)
	x.checksum(&o.Digest, root == "CopyObjectResult")
	return c.send(x)
}

// parseCopyRange parses x-amz-copy-source-range, which must name both ends and fit the source.
func parseCopyRange(header string, size int64) (span, error) {
	if header == "" {
		return span{len: size}, nil
	}
	spec, ok := strings.CutPrefix(header, "bytes=")
	from, to, _ := strings.Cut(spec, "-")
	first, err1 := strconv.ParseUint(from, 10, 63)
	last, err2 := strconv.ParseUint(to, 10, 63)
	if !ok || err1 != nil || err2 != nil || first > last {
		return span{}, fault.InvalidArgument.New("x-amz-copy-source-range is not bytes=FIRST-LAST")
	}
	if int64(last) >= size {
		return span{}, fault.InvalidRange.New("the range lies outside the source, which has %d bytes", size)
	}
	return span{off: int64(first), len: int64(last-first) + 1}, nil
}
