package s3

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3/internal/fault"
	"github.com/wakefs/wakefs/mount/s3/internal/objects"
)

// This file translates between an object's headers and its extended attributes.

const (
	metaPrefix  = "x-amz-meta-"
	maxMetadata = 2 << 10 // bytes of names and values
	maxHeader   = 8 << 10 // bytes of a stored header
)

var storedHeaders = []string{"Cache-Control", "Content-Disposition", "Content-Encoding", "Content-Language", "Expires"}

// metadataOf returns the attributes for an object that is written with these headers, but no tags.
func metadataOf(h http.Header) (objects.Xattrs, error) {
	x, size := objects.Xattrs{}, 0
	for name, values := range h {
		value, lower := strings.Join(values, ","), strings.ToLower(name)
		if name == "Content-Encoding" {
			value = withoutChunked(value)
		}
		var xattr string
		switch meta, isMeta := strings.CutPrefix(lower, metaPrefix); {
		case isMeta:
			xattr, size = objects.MetaXattrs+meta, size+len(meta)+len(value)
		case name == "Content-Type" && value != "":
			xattr = objects.TypeXattr
		case value != "" && slices.Contains(storedHeaders, name):
			xattr = objects.HeaderXattrs + lower
		default:
			continue
		}
		if size > maxMetadata || len(xattr) > fs.MaxName || len(value) > maxHeader {
			return nil, fault.MetadataTooLarge.New("%s is too long; all x-amz-meta headers together can have 2 KiB", lower)
		}
		if !httpguts.ValidHeaderFieldName(name) || !fitsHeader(value) { // from a form or a query
			return nil, fault.InvalidArgument.New("%q has characters that a header cannot have", lower)
		}
		x[xattr] = value
	}
	return x, nil
}

// withoutChunked removes aws-chunked from a Content-Encoding. It describes only the request.
func withoutChunked(encodings string) string {
	list := slices.DeleteFunc(strings.Split(encodings, ","),
		func(e string) bool { return strings.TrimSpace(e) == "aws-chunked" })
	return strings.TrimSpace(strings.Join(list, ","))
}

func fitsHeader(value string) bool {
	return len(value) <= maxHeader && httpguts.ValidHeaderFieldValue(value)
}

// setMetadata adds an object's attributes to the response, as far as headers can carry them.
func (c *call) setMetadata(x objects.Xattrs) {
	c.set("Content-Type", cmp.Or(contentTypes[strings.ToLower(path.Ext(c.Key))], "application/octet-stream"))
	size := 0
	for name, value := range x {
		if !fitsHeader(value) {
			continue
		}
		if meta, ok := strings.CutPrefix(name, objects.MetaXattrs); ok && httpguts.ValidHeaderFieldName(meta) {
			size += len(meta) + len(value)
			if size <= maxHeader { // a mount can set any number
				c.set(metaPrefix+strings.ToLower(meta), value)
			}
		} else if header, ok := strings.CutPrefix(name, objects.HeaderXattrs); ok {
			header = http.CanonicalHeaderKey(header)
			if slices.Contains(storedHeaders, header) {
				c.set(header, value)
			}
		} else if name == objects.TypeXattr && value != "" {
			c.set("Content-Type", value)
		} else if name == objects.TagsXattr {
			c.set("X-Amz-Tagging-Count", strconv.Itoa(len(decodeTags(value))))
		}
	}
}

// contentTypes is for files without a stored type. Package mime would ask the machine, and so
// differ between nodes.
var contentTypes = map[string]string{
	".avif": "image/avif", ".css": "text/css", ".csv": "text/csv", ".flac": "audio/flac", ".gif": "image/gif",
	".gz": "application/gzip", ".heic": "image/heic", ".htm": "text/html", ".html": "text/html", ".jpeg": "image/jpeg",
	".jpg": "image/jpeg", ".js": "text/javascript", ".json": "application/json", ".log": "text/plain",
	".m3u8": "application/vnd.apple.mpegurl", ".m4a": "audio/mp4", ".md": "text/markdown", ".mov": "video/quicktime",
	".mp3": "audio/mpeg", ".mp4": "video/mp4", ".ogg": "audio/ogg", ".pdf": "application/pdf", ".png": "image/png",
	".svg": "image/svg+xml", ".tar": "application/x-tar", ".tif": "image/tiff", ".tiff": "image/tiff",
	".txt": "text/plain", ".wasm": "application/wasm", ".wav": "audio/wav", ".webm": "video/webm", ".webp": "image/webp",
	".woff2": "font/woff2", ".xml": "application/xml", ".zip": "application/zip",
}
