package model

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount/s3/s3test"
)

var s3Kinds = []kind{
	{"s3: get", 4, func(c *chooser) []step {
		p := c.file()
		return []step{s3Get(c.userFor(p), p)}
	}},
	{"s3: list", 3, func(c *chooser) []step { return []step{s3List(oneOf(c, users...))} }},
	{"s3: put", 8, func(c *chooser) []step {
		p := c.key()
		return []step{s3Put(c.userFor(p), p, c.data())}
	}},
	{"s3: copy", 3, func(c *chooser) []step {
		p := c.key()
		return []step{s3Copy(c.userFor(p), c.file(), p)}
	}},
	{"s3: one upload is copied over another", 2, func(c *chooser) []step {
		from, to := c.fileName(), c.fileName()
		copying := on("test -f %[1]s -a ! -L %[1]s && cp -aT %[1]s %[2]s", from, to)
		return []step{
			s3Put(root, to, c.data()), s3PutWith(root, from, c.data(), oneOf(c, sumHeaders...)),
			c.onMount(root, copying),
		}
	}},
	{"s3: delete", 3, func(c *chooser) []step {
		p := c.file()
		return []step{s3Delete(c.userFor(p), p)}
	}},
	{"s3: empty a prefix and fill it again", 1, func(c *chooser) []step {
		dir := c.folderName()
		u := c.userFor(dir)
		return []step{
			s3Put(u, dir+"/f", c.data()), setMark(), s3Delete(u, dir+"/f"), s3Put(u, dir+"/g", c.data()),
			undo(".", deletes),
		}
	}},
	{"s3: multipart upload", 4, func(c *chooser) []step {
		p := c.key()
		u := c.userFor(p)
		steps := []step{s3Begin(u, p, c.data()), s3Complete(u, p)}
		return steps[:1+c.IntN(2)] // some stay unfinished
	}},
}

// key returns a path to upload to. Its folder may be missing.
func (c *chooser) key() string {
	switch c.IntN(4) {
	case 0:
		return path.Join(c.folderName(), oneOf(c, fileNames...))
	case 1:
		return c.file()
	}
	return c.fileName()
}

// s3 sends a request. A refusal is no error, but a failure of the server is.
func (w *world) s3(u *user, method, target, body string, headers ...string) (*s3test.Response, error) {
	res, err := w.accounts[u].s3.Do(context.Background(), method, target, []byte(body), headers...)
	if err == nil && res.Status >= 500 && res.Text("Code") != "QuotaExceeded" {
		err = faultf("s3: the server fails", "%s %s: %d %s", method, target, res.Status, res.Body)
	}
	return res, err
}

// inS3 returns the product's side of an action that is one request, whose answer is not compared.
func (w *world) inS3(u *user, method, p, body string, headers ...string) func() (outcome, error) {
	return func() (outcome, error) {
		res, err := w.s3(u, method, w.name+"/"+p, body, headers...)
		if err != nil {
			return outcome{}, err
		}
		return s3Outcome(res), nil
	}
}

func s3Outcome(res *s3test.Response) outcome {
	code := res.Text("Code")
	return outcome{ok: res.Status < 300, noRoom: code == "QuotaExceeded", output: code}
}

// noLinks returns the twin's side of a way in that follows no symbolic link.
func (w *world) noLinks(twin func() (outcome, error), paths ...string) func() (outcome, error) {
	if w.tree.hasLinkOn(paths...) {
		return func() (outcome, error) { return outcome{output: "a symbolic link"}, nil }
	}
	return twin
}

func s3Get(u *user, p string) step {
	return step{text: sh("s3 %s GET $W/%s", u.name, p), take: func(w *world) error {
		product := func() (outcome, error) {
			res, err := w.s3(u, "GET", w.name+"/"+p, "")
			if err != nil {
				return outcome{}, err
			}
			return shellOutcome(res.Status == http.StatusOK, string(res.Body)), nil
		}
		return w.act(action{product: product, twin: w.noLinks(w.onTwin(u, sh("cat %s", p)), p), readOnly: true})
	}}
}

// s3List checks that a listing has the files that find shows, and no sum of an unreadable one.
func s3List(u *user) step {
	return step{text: sh("s3 %s GET $W list-type=2", u.name), take: func(w *world) error {
		res, err := w.s3(u, "GET", w.name+"?list-type=2", "")
		if err != nil {
			return err
		}
		var listing struct {
			Contents []struct {
				Key, ETag    string
				Size         int64
				LastModified time.Time
			}
		}
		err = xml.Unmarshal(res.Body, &listing)
		if err != nil {
			return err
		}
		var listed strings.Builder
		for _, o := range listing.Contents {
			e := w.tree[o.Key]
			if e.isFile() && !slices.Contains(e.readers, u) && revealsContent(o.ETag, e.content) {
				return faultf("rights: a listing has the MD5 of an unreadable file", "%s", o.Key)
			}
			if e.isFile() && !o.LastModified.Equal(time.Unix(e.mtime/1e9, 0)) {
				return faultf("objects: a listing has another time than a header can", "%s: %v", o.Key, o.LastModified)
			}
			if !strings.HasSuffix(o.Key, "/") {
				fmt.Fprintln(&listed, o.Key, o.Size)
			}
		}
		product := func() (outcome, error) { return shellOutcome(res.Status == http.StatusOK, listed.String()), nil }
		find := `find . -type f -printf '%P %s\n' 2>/dev/null; true`
		return w.act(action{product: product, twin: w.onTwin(u, find), readOnly: true})
	}}
}

// sumHeaders are where clients keep the MD5 of what they upload. They believe that later. The first
// is rclone's.
var sumHeaders = []string{"x-amz-meta-md5chksum", "x-amz-meta-md5"}

func base64Sum(content string) string {
	sum := md5.Sum([]byte(content))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// s3Upload is upload for S3. In a folder that a group shares, it shares the folders that it makes,
// and they are implied: they go with their last object.
func (w *world) s3Upload(up upload) error {
	before := w.tree
	i := slices.IndexFunc(above(up.path), func(dir string) bool { return before[dir] != nil })
	const shared = unix.S_ISGID | unix.S_IWGRP
	up.sharesFolders = i >= 0 && before[above(up.path)[i]].mode&(shared|unix.S_ISVTX) == shared
	err := w.upload(up)
	for _, dir := range above(up.path) {
		if err == nil && before[dir] == nil && w.tree[dir] != nil {
			w.inodes[w.tree[dir].ino].implied = true
		}
	}
	return err
}

func s3Put(u *user, p string, d data) step { return s3PutWith(u, p, d, sumHeaders[0]) }

func s3PutWith(u *user, p string, d data, sumHeader string) step {
	sum := base64Sum(d.String())
	text := d.print() + sh(" | s3 %s PUT $W/%s '' -H %s", u.name, p, sumHeader+":"+sum)
	return step{kind: "s3: put", text: text, take: func(w *world) error {
		product := w.inS3(u, "PUT", p, d.String(), sumHeader, sum)
		return w.s3Upload(upload{user: u, path: p, source: d.print(), product: product})
	}}
}

// s3Copy writes the source as s5cmd does, with + for a space.
func s3Copy(u *user, from, to string) step {
	encoded := strings.ReplaceAll(url.QueryEscape(from), "%2F", "/")
	text := sh("s3 %s PUT $W/%s '' -H x-amz-copy-source:$W/%s </dev/null", u.name, to, encoded)
	return step{text: text, take: func(w *world) error {
		if from == to {
			return errUnsuited
		}
		source := sh("cat %s", from)
		if w.tree.hasLinkOn(from) {
			source = "false"
		}
		product := w.inS3(u, "PUT", to, "", "x-amz-copy-source", w.name+"/"+encoded)
		return w.s3Upload(upload{user: u, path: to, source: source, product: product, copyOf: from})
	}}
}

// s3Delete removes a file. Folders that uploads have made may go with their last entry.
func s3Delete(u *user, p string) step {
	return step{kind: "s3: delete", text: sh("s3 %s DELETE $W/%s", u.name, p), take: func(w *world) error {
		if !w.tree[p].isFile() {
			return errUnsuited
		}
		twin := func() (outcome, error) { return w.onTwin(u, sh("rm -f %s", p)+w.pruning(p))() }
		return w.act(action{product: w.inS3(u, "DELETE", p, ""), twin: twin, cause: deletes, atomic: true})
	}}
}

// s3DeleteFolder deletes the object that stands for a folder, which then goes with its last entry.
func s3DeleteFolder(dir string) step {
	return step{text: sh("s3 root DELETE $W/%s/", dir), take: func(w *world) error {
		if !w.tree[dir].isDir() || w.inodes[w.tree[dir].ino].implied {
			return errUnsuited
		}
		w.inodes[w.tree[dir].ino].implied = true
		w.mark.folders = append(w.mark.folders, dir)
		twin := func() (outcome, error) { return w.onTwin(root, "true"+w.pruning(dir+"/"))() }
		return w.act(action{product: w.inS3(root, "DELETE", dir+"/", ""), twin: twin, cause: deletes})
	}}
}

// pruning returns the commands that remove those implied folders above a key which S3 has removed.
func (w *world) pruning(key string) (line string) {
	for _, dir := range above(key) {
		_, err := os.Lstat(filepath.Join(w.top(0), dir))
		if errors.Is(err, os.ErrNotExist) && w.inodes[w.tree[dir].ino].implied {
			line += sh(" && rmdir %s", dir)
		}
	}
	return line
}

// A multipart upload has one part here.
type multipart struct {
	path, id, etag string
	user           *user
	data           data
}

// uploading returns the bytes of the unfinished uploads to a folder.
func (w *world) uploading(dir string) (bytes int64) {
	for _, up := range w.uploads {
		if within(up.path, dir) {
			bytes += int64(up.data.size)
		}
	}
	return bytes
}

// s3Begin sends the part of an upload. That must be allowed if the whole upload is, and changes no
// file.
func s3Begin(u *user, p string, d data) step {
	return step{text: d.print() + sh(" | s3_begin %s $W/%s", u.name, p), take: func(w *world) error {
		res, err := w.s3(u, "POST", w.name+"/"+p+"?uploads", "")
		if err == nil && res.Status == http.StatusOK {
			up := &multipart{path: p, id: res.Text("UploadId"), user: u, data: d}
			res, err = w.s3(u, "PUT", w.name+"/"+p+"?partNumber=1&uploadId="+up.id, d.String())
			if err == nil && res.Status == http.StatusOK {
				up.etag = res.Header.Get("ETag")
				w.uploads = append(w.uploads, up)
				return nil
			}
		}
		if err != nil {
			return err
		}
		refused := func() (outcome, error) { return s3Outcome(res), nil }
		return w.s3Upload(upload{user: u, path: p, source: d.print(), product: refused})
	}}
}

func s3Complete(u *user, p string) step {
	return step{text: sh("s3_complete %s $W/%s", u.name, p), take: func(w *world) error {
		last := len(w.uploads) - 1
		if last < 0 || w.uploads[last].path != p || w.uploads[last].user != u {
			return errUnsuited
		}
		up := w.uploads[last]
		body := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + up.etag +
			"</ETag></Part></CompleteMultipartUpload>"
		product := func() (outcome, error) {
			got, err := w.inS3(u, "POST", p+"?uploadId="+up.id, body)()
			if got.ok {
				w.uploads = w.uploads[:last]
			}
			return got, err
		}
		return w.s3Upload(upload{user: u, path: p, source: up.data.print(), product: product})
	}}
}
