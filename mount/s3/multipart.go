package s3

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// smallPartsHeader is an extension of S3. With the value "true" at the start of an upload, its
// parts may have any size. The response repeats the header.
const smallPartsHeader = "X-Wakefs-Small-Parts"

func (c *call) startUpload() error {
	w, err := c.newWrite(c.r.Header)
	if err != nil {
		return err
	}
	var d checksum.Digest
	if d.Algorithm, err = checksum.ParseAlgorithm(c.r.Header.Get("X-Amz-Checksum-Algorithm")); err != nil {
		return err
	}
	kind := c.r.Header.Get("X-Amz-Checksum-Type")
	d.Composite = d.Algorithm.Composite(kind)
	if kind != "" && (d.Algorithm == checksum.None || kind != d.Type()) {
		return fault.InvalidRequest.New("the checksum type %s does not go with the algorithm %q", kind, d.Algorithm)
	}
	settings := objects.Settings{
		Algorithm: d.Algorithm, Composite: d.Composite, SmallParts: c.r.Header.Get(smallPartsHeader) == "true",
	}
	id, err := c.objects.StartUpload(c.ctx, w, settings)
	if err != nil {
		return err
	}
	if settings.SmallParts {
		c.set(smallPartsHeader, "true")
	}
	if d.Algorithm != checksum.None {
		c.set("X-Amz-Checksum-Algorithm", d.Algorithm.String())
		c.set("X-Amz-Checksum-Type", d.Type())
	}
	x := newDocument("InitiateMultipartUploadResult", true)
	x.text("Bucket", c.Bucket)
	x.text("Key", c.Key)
	x.text("UploadId", id)
	return c.send(x)
}

func (c *call) upload() (*objects.Upload, error) {
	return c.objects.Upload(c.ctx, c.ref(), c.query.Get("uploadId"))
}

func (c *call) partNumber() (int, error) {
	n, err := strconv.Atoi(c.query.Get("partNumber"))
	if err != nil || n < 1 || n > objects.MaxParts {
		return 0, fault.InvalidArgument.New("partNumber is not a number from 1 to %d", objects.MaxParts)
	}
	return n, nil
}

func (c *call) putPart() error {
	number, err := c.partNumber()
	if err != nil {
		return err
	}
	u, err := c.upload()
	if err != nil {
		return err
	}
	if c.r.Header["X-Amz-Copy-Source"] != nil {
		c.Operation = "UploadPartCopy"
		return c.whileChanged(func() error { return c.copyPart(u, number) })
	}
	in, err := c.input(u.Algorithm)
	if err != nil {
		return err
	}
	o, err := c.objects.PutPart(c.ctx, u, number, in)
	if err == nil {
		c.setDigest(&o.Digest)
	}
	return err
}

func (c *call) copyPart(u *objects.Upload, number int) error {
	from, src, err := c.copySource()
	if err != nil {
		return err
	}
	part, err := parseCopyRange(c.r.Header.Get("X-Amz-Copy-Source-Range"), src.Size)
	if err != nil {
		return err
	}
	barriers, err := c.objects.Barriers(c.ctx, src, from, c.Bucket)
	if err != nil {
		return err
	}
	o, err := c.objects.CopyPart(c.ctx, u, number, src, part.off, part.len, barriers)
	if err != nil {
		return err
	}
	return c.sendCopyResult("CopyPartResult", &o)
}

// parseParts parses the body of CompleteMultipartUpload.
func parseParts(b []byte) (parts []objects.ChosenPart, err error) {
	var q struct {
		Parts []struct {
			PartNumber int
			ETag       string
			Others     []struct {
				XMLName xml.Name
				Value   string `xml:",chardata"`
			} `xml:",any"`
		} `xml:"Part"`
	}
	if err := parseXML(b, &q); err != nil {
		return nil, err
	}
	if len(q.Parts) == 0 || len(q.Parts) > objects.MaxParts {
		return nil, fault.MalformedXML.New("an upload is completed with 1 to %d parts", objects.MaxParts)
	}
	for _, p := range q.Parts {
		part := objects.ChosenPart{Number: p.PartNumber, ETag: p.ETag}
		for _, other := range p.Others {
			if name, ok := strings.CutPrefix(other.XMLName.Local, "Checksum"); ok && other.Value != "" {
				if part.Algorithm, err = checksum.ParseAlgorithm(name); err != nil {
					return nil, err
				}
				part.Checksum = other.Value
			}
		}
		parts = append(parts, part)
	}
	return parts, nil
}

func (c *call) completeUpload() error {
	h := c.r.Header
	q := &objects.Completion{Ref: *c.ref(), Conditions: c.conditions(), ID: c.query.Get("uploadId"),
		Type: h.Get("X-Amz-Checksum-Type")}
	// the other checksums are the object's
	b, err := c.readBody(maxList, http.Header{"Content-Md5": h["Content-Md5"]})
	if err != nil {
		return err
	}
	if q.Parts, err = parseParts(b); err != nil {
		return err
	}
	if q.Algorithm, q.Checksum, err = checksum.FromHeader(h); err != nil {
		return err
	}
	if q.Size, err = strconv.ParseInt(cmp.Or(h.Get("X-Amz-Mp-Object-Size"), "-1"), 10, 64); err != nil {
		return fault.InvalidArgument.New("x-amz-mp-object-size is not a number")
	}
	d, err := c.objects.Complete(c.ctx, q)
	if err != nil {
		return err
	}
	return c.send(c.newObjectDocument("CompleteMultipartUploadResult", &d))
}

// location returns the URL of the request's object.
func (c *call) location() string {
	scheme, prefix := "http://", "/"+c.Bucket+"/"
	if c.r.TLS != nil {
		scheme = "https://"
	}
	if c.hosted {
		prefix = "/"
	}
	return scheme + c.r.Host + prefix + sign.Escape(c.Key, true)
}

// newObjectDocument returns the description of an object that has just been made.
func (c *call) newObjectDocument(root string, d *checksum.Digest) *document {
	x := newDocument(root, root != "PostResponse")
	x.text("Location", c.location())
	x.text("Bucket", c.Bucket)
	x.text("Key", c.Key)
	x.etag(d)
	x.checksum(d, true)
	return x
}

func (c *call) abortUpload() error {
	u, err := c.upload()
	if err != nil {
		return err
	}
	return c.noContent(c.objects.Abort(c.ctx, u))
}

func parsePartsPage(marker, max string) (after, limit int, err error) {
	if after, err = parseCount("the part number marker", cmp.Or(marker, "0"), objects.MaxParts); err == nil {
		limit, err = parseCount("max-parts", max, maxPage)
	}
	return after, limit, err
}

func (x *document) partsPage(after, last, limit int, truncated bool) {
	x.number("PartNumberMarker", int64(after))
	x.number("NextPartNumberMarker", int64(last))
	x.number("MaxParts", int64(limit))
	x.flag("IsTruncated", truncated)
}

// upload adds what the lists of parts and of uploads say about an upload.
func (x *document) upload(u *objects.Upload) {
	x.text("UploadId", u.ID)
	x.user("Initiator", u.Attr.UID)
	x.user("Owner", u.Attr.UID)
	x.text("StorageClass", "STANDARD")
	if d := (checksum.Digest{Composite: u.Composite}); u.Algorithm != checksum.None {
		x.text("ChecksumAlgorithm", u.Algorithm.String())
		x.text("ChecksumType", d.Type())
	}
}

func (c *call) listParts() error {
	after, limit, err := parsePartsPage(c.query.Get("part-number-marker"), c.query.Get("max-parts"))
	if err != nil {
		return err
	}
	u, err := c.upload()
	if err != nil {
		return err
	}
	parts, err := c.objects.ListParts(c.ctx, u, after, limit+1)
	if err != nil {
		return err
	}
	x := newDocument("ListPartsResult", true)
	x.text("Bucket", c.Bucket)
	x.text("Key", c.Key)
	x.upload(u)
	last := after
	for _, p := range parts[:min(len(parts), limit)] {
		last = p.Number
		x.open("Part")
		x.number("PartNumber", int64(p.Number))
		x.time("LastModified", p.Attr.Mtime)
		x.etag(&p.Digest)
		x.number("Size", p.Size)
		x.checksum(&p.Digest, false)
		x.close()
	}
	x.partsPage(after, last, limit, len(parts) > limit)
	return c.send(x)
}

func (c *call) listUploads() error {
	limit, err := parseCount("max-uploads", c.query.Get("max-uploads"), maxPage)
	if err != nil {
		return err
	}
	encode, err := c.keyEncoding()
	if err != nil {
		return err
	}
	uploads, err := c.objects.Uploads(c.ctx, c.cred, c.Bucket)
	if err != nil {
		return err
	}
	prefix, delimiter := c.query.Get("prefix"), c.query.Get("delimiter")
	// of the last that was listed
	key, id := c.query.Get("key-marker"), c.query.Get("upload-id-marker")
	x := newDocument("ListMultipartUploadsResult", true)
	x.text("Bucket", c.Bucket)
	x.text("KeyMarker", encode(key))
	x.text("UploadIdMarker", id)
	x.text("Prefix", encode(prefix))
	x.optional("Delimiter", encode(delimiter))
	x.optional("EncodingType", c.query.Get("encoding-type"))
	x.number("MaxUploads", int64(limit))
	var prefixes []string
	for _, u := range uploads {
		rest, ok := strings.CutPrefix(u.Key, prefix)
		if i := strings.Index(rest, delimiter); ok && delimiter != "" && i >= 0 {
			u.Key, u.ID = prefix+rest[:i+len(delimiter)], ""
		}
		if !ok || u.Key < key || u.Key == key && (id == "" || u.ID <= id) {
			continue
		}
		limit--
		if limit < 0 {
			break
		}
		key, id = u.Key, u.ID
		if id == "" {
			prefixes = append(prefixes, key)
			continue
		}
		x.open("Upload")
		x.text("Key", encode(key))
		x.upload(&u)
		x.time("Initiated", u.Attr.Btime)
		x.close()
	}
	x.commonPrefixes(prefixes, encode)
	x.text("NextKeyMarker", encode(key))
	x.text("NextUploadIdMarker", id)
	x.flag("IsTruncated", limit < 0)
	return c.send(x)
}
