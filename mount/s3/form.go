package s3

import (
	"cmp"
	"errors"
	"io"
	"math"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// maxFormHead limits what comes before a form's file, in bytes. It is read before the sender is
// known.
const maxFormHead = 64 << 10

// readForm reads a form up to its file. Later fields mean nothing.
func readForm(body io.Reader, contentType string) (sign.Form, *multipart.Part, error) {
	kind, params, err := mime.ParseMediaType(contentType)
	if err != nil || kind != "multipart/form-data" {
		return nil, nil, fault.MalformedForm.New("a POST to a bucket must be multipart/form-data")
	}
	head := &io.LimitedReader{R: body, N: maxFormHead}
	form, parts := sign.Form{}, multipart.NewReader(head, params["boundary"])
	for {
		part, err := parts.NextRawPart()
		if err == nil && strings.EqualFold(part.FormName(), "file") {
			head.N = math.MaxInt64
			form["key"] = strings.Replace(form["key"], "${filename}", part.FileName(), 1)
			return form, part, nil
		}
		var value []byte
		if err == nil {
			value, err = io.ReadAll(part)
		}
		if err != nil {
			return nil, nil, formError(err, "the form has no field named file within its first 64 KiB")
		}
		name := strings.ToLower(part.FormName())
		if _, twice := form[name]; twice {
			return nil, nil, fault.InvalidArgument.New("the form has the field %q twice", name)
		}
		form[name] = string(value)
	}
}

// formError keeps an error of the connection, and replaces one of the parser.
func formError(err error, message string) error {
	if errors.As(err, new(*fault.Error)) {
		return err
	}
	return fault.MalformedForm.New("%s", message)
}

// formFile reads a form's file, and fails unless its size is within the policy's range.
type formFile struct {
	r     io.Reader
	sizes sign.SizeRange
	read  int64
}

func (f *formFile) Read(p []byte) (int, error) {
	n, err := f.r.Read(p)
	f.read += int64(n)
	switch {
	case f.read > f.sizes.Max:
		err = fault.EntityTooLarge.New("the form's policy allows at most %d bytes", f.sizes.Max)
	case err == io.EOF && f.read < f.sizes.Min:
		err = fault.EntityTooSmall.New("the form's policy requires at least %d bytes", f.sizes.Min)
	case err != nil && err != io.EOF:
		err = formError(err, "the form ends within its file")
	}
	return n, err
}

// postObject serves a browser's upload. Once its policy is checked, it is a PUT whose headers are
// the form's fields.
func (c *call) postObject() error {
	form, part, err := readForm(&c.link, c.r.Header.Get("Content-Type"))
	if err != nil {
		return err
	}
	c.Key, form["bucket"] = form["key"], c.Bucket
	if c.Key == "" {
		return fault.InvalidArgument.New("the form needs a field named key, before its file")
	}
	if c.claim, err = sign.ParseForm(form); err != nil {
		return err
	}
	if err := c.admit(writes); err != nil {
		return err
	}
	file := &formFile{r: part}
	if file.sizes, err = sign.CheckPolicy(form, time.Now()); err != nil {
		return err
	}
	w, v, err := c.formWrite(form)
	if err != nil {
		return err
	}
	in := &objects.Input{Body: file, Size: -1, Verifier: v, Trailer: func() http.Header { return nil }, Costly: true}
	o, err := c.objects.Put(c.ctx, w, in)
	if err != nil {
		return err
	}
	return c.answerForm(form, &o.Digest)
}

func (c *call) formWrite(form sign.Form) (*objects.Write, *checksum.Verifier, error) {
	h := http.Header{}
	for name, value := range form {
		if name == "acl" {
			name = "x-amz-acl"
		}
		h.Set(name, value)
	}
	if err := c.refuseHeaders(h); err != nil {
		return nil, nil, err
	}
	w, err := c.newWrite(h)
	if tagging := form["tagging"]; err == nil && tagging != "" {
		w.Xattrs[objects.TagsXattr], err = parseTagging([]byte(tagging), maxObjectTags)
	}
	if err != nil {
		return nil, nil, err
	}
	v, err := checksum.NewVerifier(h, checksum.None)
	return w, v, err
}

func (c *call) answerForm(form sign.Form, d *checksum.Digest) error {
	c.setDigest(d)
	c.set("Location", c.location())
	next, err := url.Parse(cmp.Or(form["success_action_redirect"], form["redirect"]))
	switch status := form["success_action_status"]; {
	case err == nil && (next.Scheme == "http" || next.Scheme == "https"):
		result := "bucket=" + c.Bucket + "&key=" + url.QueryEscape(c.Key) + "&etag=" + url.QueryEscape(d.ETag())
		next.RawQuery = strings.TrimPrefix(next.RawQuery+"&"+result, "&")
		c.set("Location", next.String())
		c.link.start(http.StatusSeeOther)
	case status == "201":
		return c.sendStatus(http.StatusCreated, c.newObjectDocument("PostResponse", d))
	case status != "200":
		c.link.start(http.StatusNoContent)
	}
	return nil
}
