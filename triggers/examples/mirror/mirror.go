// Mirrors the files below /mirror to an S3 bucket as they arrive, are removed or are renamed. Files
// larger than 16 MiB are skipped.
//
// To use it, put your bucket and region into the allow directive and the constants, and set the
// secrets s3-key-id and s3-key.
//
//wake:on arrive,remove,rename,folder /mirror/** !temporary
//wake:allow http https://my-bucket.s3.eu-central-1.amazonaws.com/
//wake:secret s3-key-id s3-key
//wake:budget wall=300s memory=256MiB
//wake:attempts 10
package mirror

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake"
)

const (
	root   = "/mirror/"
	bucket = "my-bucket.s3.eu-central-1.amazonaws.com"
	region = "eu-central-1"
)

// Handle updates the bucket to match the current state of the event's file.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type == wake.Rename {
		return sync(c, e.OldPath) // the new path gets its own arrive event
	}
	return sync(c, e.Path)
}

// sync uploads the file at name, or deletes its object if the file is gone. If the file changes in
// the meantime, the function runs again.
func sync(c *wake.Context, name string) error {
	info, err := c.Lstat(name)
	switch {
	case !strings.HasPrefix(name, root), err == nil && !info.Mode().IsRegular():
		return nil
	case !utf8.ValidString(name), err == nil && info.Size() > wake.MaxBody:
		// a retry would not help
		c.Logf("%q is not mirrored: its name is not UTF-8, or it is too large", name)
		return nil
	case errors.Is(err, fs.ErrNotExist):
		return send(c, "DELETE", name, nil)
	case err != nil:
		return err
	}
	body, err := c.ReadFile(name)
	if err != nil {
		return err
	}
	return send(c, "PUT", name, body)
}

func send(c *wake.Context, method, name string, body []byte) error {
	id, err := c.Secret("s3-key-id")
	if err != nil {
		return err
	}
	key, err := c.Secret("s3-key")
	if err != nil {
		return err
	}
	path := escape("/" + strings.TrimPrefix(name, root))
	header := map[string]string{}
	sign(header, method, bucket, path, body, c.Now(), region, id, key)
	res, err := c.HTTP(wake.Request{Method: method, URL: "https://" + bucket + path, Header: header, Body: body})
	if err == nil && res.Status/100 != 2 {
		err = fmt.Errorf("%s %s: status %d: %.500s", method, name, res.Status, res.Body)
	}
	return err
}

// sign adds the headers of an AWS Signature Version 4, which covers those already in header.
func sign(header map[string]string, method, host, path string, body []byte, at time.Time, region, id, key string) {
	now := at.UTC().Format("20060102T150405Z")
	sum := sha256.Sum256(body)
	header["x-amz-date"], header["x-amz-content-sha256"] = now, hex.EncodeToString(sum[:])
	lines := []string{"host:" + host}
	for name, value := range header {
		lines = append(lines, strings.ToLower(name)+":"+strings.TrimSpace(value))
	}
	sort.Strings(lines)
	names := make([]string, len(lines))
	for i, line := range lines {
		names[i] = line[:strings.Index(line, ":")]
	}
	signed := strings.Join(names, ";")
	request := sha256.Sum256([]byte(method + "\n" + path + "\n\n" + strings.Join(lines,
		"\n") + "\n\n" + signed + "\n" + header["x-amz-content-sha256"]))
	scope := now[:8] + "/" + region + "/s3/aws4_request"
	mac := []byte("AWS4" + key)
	for _, part := range append(strings.Split(scope, "/"),
		"AWS4-HMAC-SHA256\n"+now+"\n"+scope+"\n"+hex.EncodeToString(request[:])) {
		h := hmac.New(sha256.New, mac)
		h.Write([]byte(part))
		mac = h.Sum(nil)
	}
	header["Authorization"] = "AWS4-HMAC-SHA256 Credential=" + id + "/" + scope + ",SignedHeaders=" + signed +
		",Signature=" + hex.EncodeToString(mac)
}

// escape percent-encodes a path as S3 requires for signing.
func escape(path string) string {
	var out strings.Builder
	for _, b := range []byte(path) {
		if b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || strings.IndexByte("-_.~/", b) >= 0 {
			out.WriteByte(b)
		} else {
			fmt.Fprintf(&out, "%%%02X", b)
		}
	}
	return out.String()
}
