package s3

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/mount/s3/internal/checksum"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/sign"
)

// Limits of XML bodies, in bytes.
const (
	maxSettings = 64 << 10
	maxList     = 4 << 20 // of keys to delete, or of parts
)

// body returns the request's content.
func (c *call) body() (*sign.Body, error) {
	return sign.NewBody(&c.link, c.r.ContentLength, c.r.Header, c.claim)
}

// readBody returns a small body, after checking the checksums in h.
func (c *call) readBody(limit int64, h http.Header) ([]byte, error) {
	body, err := c.body()
	if err != nil {
		return nil, err
	}
	v, err := checksum.NewVerifier(h, checksum.None)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.TeeReader(io.LimitReader(body, limit+1), v))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, fault.EntityTooLarge.New("the body of %s can have at most %d bytes", c.Operation, limit)
	}
	_, err = v.Finish(body.Trailer())
	return b, err
}

func (c *call) readXML(limit int64, into any) error {
	b, err := c.readBody(limit, c.r.Header)
	if err != nil {
		return err
	}
	return parseXML(b, into)
}

// maxElements limits the elements of a document, each of which may become a struct.
const maxElements = 100_000

func parseXML(b []byte, into any) error {
	if bytes.Count(b, []byte("<"))-bytes.Count(b, []byte("</")) > maxElements {
		return fault.MalformedXML.New("the XML has more than %d elements", maxElements)
	}
	if err := xml.Unmarshal(b, into); err != nil {
		return fault.MalformedXML.New("the XML is not valid: %v", err)
	}
	return nil
}

// document builds the XML of a response. It is several times as fast as encoding/xml, which matters
// for listings.
type document struct {
	b     []byte
	stack []string // the open elements
}

func newDocument(root string, namespace bool) *document {
	x := &document{b: append(make([]byte, 0, 512), xml.Header...)}
	if namespace {
		root += ` xmlns="http://s3.amazonaws.com/doc/2006-03-01/"`
	}
	x.open(root)
	return x
}

// open begins an element. Its name may be followed by attributes.
func (x *document) open(tag string) {
	x.b = append(append(append(x.b, '<'), tag...), '>')
	name, _, _ := strings.Cut(tag, " ")
	x.stack = append(x.stack, name)
}

func (x *document) close() {
	last := len(x.stack) - 1
	x.b, x.stack = append(append(append(x.b, "</"...), x.stack[last]...), '>'), x.stack[:last]
}

func (x *document) text(name, value string) {
	x.open(name)
	x.escape(value)
	x.close()
}

func (x *document) escape(text string) {
	for _, r := range text {
		switch {
		case r == '&': // by name, since some clients look for these only
			x.b = append(x.b, "&amp;"...)
		case r == '<':
			x.b = append(x.b, "&lt;"...)
		case r == '>':
			x.b = append(x.b, "&gt;"...)
		case r < ' ':
			x.b = append(strconv.AppendInt(append(x.b, "&#"...), int64(r), 10), ';')
		default:
			x.b = utf8.AppendRune(x.b, r)
		}
	}
}

// printable replaces the characters that XML cannot have, for text that only people read.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' || r == 0xfffe || r == 0xffff {
			return utf8.RuneError
		}
		return r
	}, text)
}

// optional is text, but leaves an empty element out.
func (x *document) optional(name, value string) {
	if value != "" {
		x.text(name, value)
	}
}

func (x *document) number(name string, n int64) {
	x.open(name)
	x.b = strconv.AppendInt(x.b, n, 10)
	x.close()
}

func (x *document) flag(name string, v bool) { x.text(name, strconv.FormatBool(v)) }

func (x *document) time(name string, ns int64) {
	x.open(name)
	t := time.Unix(0, ns).UTC()
	x.b = t.AppendFormat(x.b, time.RFC3339)    // which has a fast path
	x.b = append(x.b[:len(x.b)-1], ".000Z"...) // whole seconds, like Last-Modified
	x.close()
}

func (x *document) etag(d *checksum.Digest) {
	x.b = append(d.AppendETag(append(x.b, `<ETag>"`...)), `"</ETag>`...)
}

// checksum adds the digest's checksum, if it has one.
func (x *document) checksum(d *checksum.Digest, withType bool) {
	if d.Algorithm == checksum.None {
		return
	}
	x.text("Checksum"+d.Algorithm.String(), d.Checksum())
	if withType {
		x.text("ChecksumType", d.Type())
	}
}

// user adds an element that names a user, by number.
func (x *document) user(tag string, uid uint32) {
	x.open(tag)
	x.number("ID", int64(uid))
	x.number("DisplayName", int64(uid))
	x.close()
}

// end closes all elements and returns the document.
func (x *document) end() []byte {
	for len(x.stack) > 0 {
		x.close()
	}
	return x.b
}

func (c *call) send(x *document) error { return c.sendStatus(http.StatusOK, x) }

func (c *call) sendStatus(status int, x *document) error {
	b := x.end()
	c.set("Content-Type", "application/xml")
	c.set("Content-Length", strconv.Itoa(len(b)))
	_, err := c.link.respond(status).Write(b)
	return err
}

// noContent ends a request that has succeeded unless err is set.
func (c *call) noContent(err error) error {
	if err == nil {
		c.link.start(http.StatusNoContent)
	}
	return err
}
