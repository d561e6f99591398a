package s3

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// whileChanged repeats an operation on an object that a program writes to under it, a few times.
func (c *call) whileChanged(do func() error) (err error) {
	for range 8 {
		if err = do(); !errors.Is(err, objects.ErrChanged) || c.link.status != 0 {
			break
		}
		c.resetHeaders()
	}
	return err
}

// getObject serves GET and HEAD.
func (c *call) getObject() error { return c.whileChanged(c.sendObject) }

func (c *call) sendObject() error {
	get := c.r.Method == http.MethodGet
	o, err := c.objects.Stat(c.ctx, c.ref(), get)
	if err != nil {
		return err
	}
	if serves, err := c.servesSharedFile(&o.Attr); err != nil {
		return err
	} else if !serves {
		return fault.AccessDenied.New("the file that was shared is gone, or has another owner; ask for a new link")
	}
	if err := c.describe(o); err != nil {
		return err
	}
	switch evaluate(c.r.Header, "", o) {
	case http.StatusPreconditionFailed:
		return errCondition
	case http.StatusNotModified:
		c.link.start(http.StatusNotModified)
		return nil
	}
	part, status, err := c.selectBytes(o)
	if err != nil {
		return err
	}
	if !get {
		if err := c.setSyncSum(o); err != nil {
			return err
		}
	}
	c.set("Content-Length", strconv.FormatInt(part.len, 10))
	if status == http.StatusPartialContent {
		c.set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", part.off, part.off+part.len-1, o.Size))
	}
	if part.digest != nil && strings.EqualFold(c.r.Header.Get("X-Amz-Checksum-Mode"), "ENABLED") {
		c.setChecksum(part.digest, o.Type())
	}
	if !get || part.len == 0 {
		c.link.start(status)
		return nil
	}
	return c.objects.Read(c.ctx, o, part.off, part.len, c.link.respond(status))
}

// describe sets the headers that are the same for all of an object's ranges.
func (c *call) describe(o *objects.Object) error {
	c.set("ETag", o.ETag())
	c.set("Last-Modified", time.Unix(0, o.Attr.Mtime).UTC().Format(http.TimeFormat))
	c.set("Accept-Ranges", "bytes")
	c.setMetadata(o.Xattrs)
	for name, values := range c.query {
		if header, ok := strings.CutPrefix(name, "response-"); ok && slices.Contains(readParams, name) {
			if c.key == nil || !fitsHeader(values[0]) {
				return fault.InvalidRequest.New("%s needs a signed request, and a value that a header can have", name)
			}
			c.set(http.CanonicalHeaderKey(header), values[0])
		}
	}
	// An upload must not run as a page of this origin. Some browsers show no PDF in a sandbox, and
	// keep its scripts away from the origin by themselves.
	if c.link.w.Header().Get("Content-Type") != "application/pdf" {
		c.set("Content-Security-Policy", "sandbox")
	}
	return nil
}

func (c *call) setChecksum(d *checksum.Digest, kind string) {
	if d.Algorithm != checksum.None {
		c.set(d.Algorithm.Header(), d.Checksum())
		c.set("X-Amz-Checksum-Type", kind)
	}
}

var errCondition = fault.PreconditionFailed.New("the object does not meet a condition of the request")

// evaluate applies the four conditions whose headers begin with prefix, in the order of RFC 9110.
// It returns 200, 304 or 412.
func evaluate(h http.Header, prefix string, o *objects.Object) int {
	// since returns 1 if the key may have got its content after a header's date, -1 if not, and 0
	// without a date. A file can come with an old mtime, so any date but the object's own is compared
	// with the time of its arrival too.
	since := func(name string, arrived int64) int {
		value := h.Get(prefix + name)
		if value == "" {
			return 0
		}
		t, err := http.ParseTime(value)
		if err != nil {
			return 0
		}
		isOwn := time.Unix(0, o.Attr.Mtime).Unix() == t.Unix()
		if !isOwn && time.Unix(0, max(o.Attr.Mtime, arrived)).After(t) {
			return 1
		}
		return -1
	}
	// A folder's time also changes with its other entries. That may cost a download, but no refusal.
	changed := since("If-Unmodified-Since", o.Attr.Ctime) > 0
	unchanged := since("If-Modified-Since", max(o.Attr.Ctime, o.FolderMoved)) < 0
	match, noneMatch := h.Get(prefix+"If-Match"), h.Get(prefix+"If-None-Match")
	switch {
	case match != "" && !objects.MatchETag(match, o.ETag()), match == "" && changed:
		return http.StatusPreconditionFailed
	case noneMatch != "" && objects.MatchETag(noneMatch, o.ETag()), noneMatch == "" && unchanged:
		return http.StatusNotModified
	}
	return http.StatusOK
}

// span is some of an object's bytes.
type span struct {
	off, len int64
	digest   *checksum.Digest // nil if none is known for exactly these
}

// selectBytes returns the bytes that the request asks for, and the status to send them with.
func (c *call) selectBytes(o *objects.Object) (span, int, error) {
	whole, header := span{0, o.Size, &o.Digest}, c.r.Header.Get("Range")
	if c.query.Has("partNumber") {
		if header != "" {
			return span{}, 0, fault.InvalidRequest.New("a request cannot have both a range and a part number")
		}
		return c.selectPart(o)
	}
	if unless := c.r.Header.Get("If-Range"); unless != "" && unless != o.ETag() &&
		unless != c.link.w.Header().Get("Last-Modified") {
		return whole, http.StatusOK, nil
	}
	part, ok := parseRange(header, o.Size)
	if !ok {
		return whole, http.StatusOK, nil
	}
	if part.len <= 0 {
		return span{}, 0, fault.InvalidRange.New("the range lies outside the object, which has %d bytes", o.Size)
	}
	return part, http.StatusPartialContent, nil
}

// parseRange cuts a Range header to an object's size. HTTP says to ignore one that is not ok, which
// includes a list of several.
func parseRange(header string, size int64) (part span, ok bool) {
	spec, ok := strings.CutPrefix(header, "bytes=")
	from, to, dash := strings.Cut(spec, "-")
	if !ok || !dash {
		return span{}, false
	}
	first, err1 := strconv.ParseUint(from, 10, 63)
	last, err2 := strconv.ParseUint(to, 10, 63)
	switch {
	case from == "" && err2 == nil:
		n := min(int64(last), size)
		return span{off: size - n, len: n}, true
	case err1 == nil && to == "":
		return span{off: int64(first), len: size - int64(first)}, true
	case err1 == nil && err2 == nil && first <= last:
		return span{off: int64(first), len: min(int64(last), size-1) + 1 - int64(first)}, true
	}
	return span{}, false
}

func (c *call) selectPart(o *objects.Object) (span, int, error) {
	number, err := c.partNumber()
	if err != nil {
		return span{}, 0, err
	}
	parts, err := c.objects.Parts(c.ctx, o)
	if err != nil {
		return span{}, 0, err
	}
	if parts == nil {
		parts = []checksum.Part{{Digest: o.Digest, Size: o.Size}}
	} else {
		c.set("X-Amz-Mp-Parts-Count", strconv.Itoa(len(parts)))
	}
	if number > len(parts) {
		return span{}, 0, fault.InvalidPart.New("the object has no part %d", number)
	}
	part := span{len: parts[number-1].Size, digest: &parts[number-1].Digest}
	for _, p := range parts[:number-1] {
		part.off += p.Size
	}
	if part.len == 0 {
		return part, http.StatusOK, nil
	}
	return part, http.StatusPartialContent, nil
}

func (c *call) getAttributes() error {
	o, err := c.objects.Stat(c.ctx, c.ref(), false)
	if err != nil {
		return err
	}
	c.set("Last-Modified", time.Unix(0, o.Attr.Mtime).UTC().Format(http.TimeFormat))
	x := newDocument("GetObjectAttributesResponse", true)
	for name := range strings.SplitSeq(strings.Join(c.r.Header.Values("X-Amz-Object-Attributes"), ","), ",") {
		switch strings.TrimSpace(name) {
		case "ETag":
			x.text("ETag", strings.Trim(o.ETag(), `"`))
		case "Checksum":
			if o.Algorithm != checksum.None {
				x.open("Checksum")
				x.checksum(&o.Digest, true)
				x.close()
			}
		case "ObjectParts":
			err = c.describeParts(x, o)
		case "StorageClass":
			x.text("StorageClass", "STANDARD")
		case "ObjectSize":
			x.number("ObjectSize", o.Size)
		default:
			err = fault.InvalidArgument.New("x-amz-object-attributes names no attribute %q", name)
		}
		if err != nil {
			return err
		}
	}
	return c.send(x)
}

func (c *call) describeParts(x *document, o *objects.Object) error {
	after, limit, err := parsePartsPage(c.r.Header.Get("X-Amz-Part-Number-Marker"), c.r.Header.Get("X-Amz-Max-Parts"))
	if err != nil {
		return err
	}
	parts, err := c.objects.Parts(c.ctx, o)
	if err != nil || parts == nil {
		return err
	}
	end := min(after+limit, len(parts))
	x.open("ObjectParts")
	x.number("PartsCount", int64(len(parts)))
	x.partsPage(after, end, limit, end < len(parts))
	for i := after; i < end; i++ {
		x.open("Part")
		x.number("PartNumber", int64(i+1))
		x.number("Size", parts[i].Size)
		x.checksum(&parts[i].Digest, false)
		x.close()
	}
	x.close()
	return nil
}
