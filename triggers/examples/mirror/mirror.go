// Mirrors the files below In to an S3 bucket as they arrive, are removed or are renamed. A file
// that S3 cannot take in one request, because it has more than 5 GiB or its name is not UTF-8,
// becomes a dead letter.
//
// To use it, set Bucket and Region, add the two secrets, and start the node with --allow-http.
//
//wake:on arrive,remove,rename,folder ${In}/** !temporary
//wake:allow read ${In}
//wake:allow http ${Bucket}
//wake:secret ${KeyID} ${Key}
//wake:budget cpu=5m wall=2h read=11GiB write=6GiB
//wake:attempts 10
package mirror

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"sort"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder to mirror.
	//
	//wake:param folder
	In = "/mirror"
	// The bucket's URL, such as https://NAME.s3.REGION.amazonaws.com/. Its path prefixes the keys.
	//
	//wake:param url
	Bucket = "https://my-bucket.s3.example.com/"
	// The bucket's region.
	//
	//wake:param
	Region = "eu-central-1"
	// The secret that holds the ID of the access key.
	//
	//wake:param secret
	KeyID = "s3-key-id"
	// The secret that holds the access key.
	//
	//wake:param secret
	Key = "s3-key"
)

const maxSize = 5 << 30 // of one PUT; the budget allows for reading that twice and sending it once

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
	if !strings.HasPrefix(name, strings.TrimSuffix(In, "/")+"/") {
		return nil
	}
	info, err := c.Lstat(name)
	switch {
	case err == nil && !info.Mode().IsRegular():
		return nil
	case errors.Is(err, fs.ErrNotExist) && !utf8.ValidString(name):
		return nil // it cannot be in the bucket
	case errors.Is(err, fs.ErrNotExist):
		return send(c, wake.Request{Method: "DELETE"}, name, fmt.Sprintf("%x", sha256.Sum256(nil)))
	case err != nil:
		return err
	case !utf8.ValidString(name):
		return wake.Permanent(fmt.Errorf("%q is not mirrored: S3 requires names in UTF-8; rename it", name))
	case info.Size() > maxSize:
		return wake.Permanent(fmt.Errorf("%q is not mirrored: it has more than 5 GiB; split it", name))
	}
	sum, err := c.SHA256(name)
	if err != nil {
		return err
	}
	return send(c, wake.Request{Method: "PUT", BodyFile: name}, name, sum)
}

// send signs and sends a request for the object of a file. sum is the SHA-256 digest of its body,
// which S3 verifies.
func send(c *wake.Context, r wake.Request, name, sum string) error {
	id, err := c.Secret(KeyID)
	if err != nil {
		return err
	}
	key, err := c.Secret(Key)
	if err != nil {
		return err
	}
	bucket, err := url.Parse(Bucket)
	if err != nil {
		return err
	}
	host := strings.ToLower(bucket.Host)
	object := escape(path.Join("/", bucket.Path, strings.TrimPrefix(name, In)))
	r.URL, r.Header = bucket.Scheme+"://"+host+object, map[string]string{}
	sign(r.Header, r.Method, host, object, sum, c.Now(), Region, id, key)
	res, err := c.HTTP(r)
	if err == nil && res.Status/100 != 2 {
		err = fmt.Errorf("%s %s: status %d: %.500s", r.Method, name, res.Status, res.Body)
	}
	return err
}

// sign adds the headers of an AWS Signature Version 4, which covers those already in header.
func sign(header map[string]string, method, host, path, sum string, at time.Time, region, id, key string) {
	now := at.UTC().Format("20060102T150405Z")
	header["x-amz-date"], header["x-amz-content-sha256"] = now, sum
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
