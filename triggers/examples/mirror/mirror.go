// Mirrors the files below In to an S3 bucket as they arrive, are removed or are renamed. A file
// that S3 cannot take in one request, because it has more than 5 GiB or its name is not UTF-8,
// is rejected. While the bucket is unreachable, the events wait.
//
// To use it, set Bucket and Region, add the two secrets, and run `wakefs function allow mirror`.
//
//wake:on ready,remove,rename ${In}/**
//wake:allow read ${In}
//wake:allow http ${Bucket}
//wake:secret ${KeyID} ${Key}
//wake:budget cpu=5m wall=2h read=11GiB write=6GiB
//wake:attempts 10
package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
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

var errUnavailable = errors.New("waiting for the bucket")

// Handle updates the bucket to match the current state of the event's file.
func Handle(c *wake.Context, e wake.Event) error {
	err := update(c, e)
	if errors.Is(err, errUnavailable) {
		age := c.Now().Sub(e.Time)
		return wake.RetryAfter(min(max(age/4, time.Second), 5*time.Minute), err)
	}
	return err
}

func update(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Rename {
		return sync(c, e, e.Path)
	}
	if err := sync(c, e, e.OldPath); err != nil {
		return err
	}
	if !isMirrored(e.Path) {
		return nil
	}
	// A file gets its own arrive event at the new path. A link gets none, but may have replaced one.
	info, err := c.Lstat(e.Path)
	if err == nil && (info.Mode().IsRegular() || info.IsDir()) && info.Ino() == e.Ino {
		return nil
	}
	return sync(c, e, e.Path)
}

// sync uploads the file at name, or deletes its object if there is no file. If the file changes in
// the meantime, the function runs again.
func sync(c *wake.Context, e wake.Event, name string) error {
	if !isMirrored(name) {
		return nil
	}
	info, err := c.Lstat(name)
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, wake.ErrNotDir)
	isOtherType := err == nil && !info.Mode().IsRegular()
	switch {
	case (isMissing || isOtherType) && !isKey(name):
		return nil // it cannot be in the bucket
	case isMissing || isOtherType:
		return send(c, wake.Request{Method: "DELETE"}, name)
	case err != nil:
		return err
	case !isKey(name):
		return reject(c, e, "its path must be UTF-8, without control characters and backslashes; rename it")
	case info.Size() > maxSize:
		return reject(c, e, "it has more than 5 GiB; split it")
	}
	return send(c, wake.Request{Method: "PUT", BodyFile: name}, name)
}

// reject gives up on a file that S3 cannot take.
func reject(c *wake.Context, e wake.Event, why string) error {
	if e.Type != wake.Arrive {
		return nil // the file that has this path now gets its own arrival
	}
	return c.Reject(e, "it is not mirrored: "+why)
}

func isMirrored(name string) bool { return strings.HasPrefix(name, strings.TrimSuffix(In, "/")+"/") }

// isKey reports whether a request can name the object of a file.
func isKey(name string) bool {
	refused := func(r rune) bool { return r < ' ' || r == 0x7f || r == '\\' }
	key := strings.TrimPrefix(name, In)
	return utf8.ValidString(key) && !strings.ContainsFunc(key, refused)
}

// send signs and sends a request for the object of a file.
func send(c *wake.Context, r wake.Request, name string) error {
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
	object := path.Join("/", bucket.Path, strings.TrimPrefix(name, In))
	r.URL = (&url.URL{Scheme: bucket.Scheme, Host: bucket.Host, Path: object}).String()
	r, err = c.SignS3(r, wake.S3Key{ID: id, Secret: key, Region: Region})
	if err != nil {
		return err
	}
	res, err := c.HTTP(r)
	switch {
	case errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrInvalid):
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errUnavailable, err)
	case res.Status/100 == 2:
		return nil
	}
	err = fmt.Errorf("%s %s: status %d: %.500s", r.Method, name, res.Status, res.Body)
	if res.Status >= 500 || res.Status == 408 || res.Status == 429 {
		return fmt.Errorf("%w: %w", errUnavailable, err)
	}
	return err
}
