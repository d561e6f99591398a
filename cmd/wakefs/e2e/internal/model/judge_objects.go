package model

import (
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

type etagAt struct{ path, etag string }

// revealsContent reports whether an ETag confirms a guess of the content. It does if it has the
// content's MD5, or that of the MD5 of its only part.
func revealsContent(etag, content string) bool {
	sum := md5.Sum([]byte(content))
	return strings.Contains(etag, fmt.Sprintf("%x", sum)) || strings.Contains(etag, fmt.Sprintf("%x", md5.Sum(sum[:])))
}

// judgeObjects checks that neither S3 nor the console describes the former content of a file that
// has changed.
func (w *world) judgeObjects(c *change) error {
	for _, p := range c.after.paths() {
		e, old := c.after[p], c.before[p]
		if !e.isFile() || old.isFile() && old.content == e.content {
			continue
		}
		res, err := w.s3(root, "GET", w.name+"/"+p, "")
		if err != nil {
			return err
		}
		etag := res.Header.Get("ETag")
		former, known := w.etags[etagAt{p, etag}]
		isMD5 := !strings.Contains(etag, "-")
		switch {
		case res.Status != http.StatusOK || string(res.Body) != e.content:
			return faultf("objects: S3 has another content", "%s: %d %s", p, res.Status, describe(string(res.Body)))
		case known && former != e.content:
			return faultf("objects: the ETag is that of a former content", "%s: %s", p, etag)
		case isMD5 && !revealsContent(etag, e.content):
			return faultf("objects: the ETag is a wrong MD5", "%s: %s", p, etag)
		}
		for _, name := range sumHeaders {
			if sum := res.Header.Get(name); sum != "" && sum != base64Sum(e.content) {
				return faultf("objects: the metadata describes a former content", "%s has %s: %s", p, name, sum)
			}
		}
		w.etags[etagAt{p, etag}] = e.content
		err = errors.Join(w.judgeDownload(p, e), w.judgeDate(p, old, e))
		if err != nil {
			return err
		}
	}
	return nil
}

// judgeDownload checks that a browser would not keep its copy of a former content.
func (w *world) judgeDownload(p string, e *entry) error {
	target := url.URL{Scheme: "http", Host: w.Console, Path: "/download" + w.abs(p)}
	res, err := w.accounts[root].browser.Head(target.String())
	if err != nil {
		return err
	}
	defer res.Body.Close()
	etag := res.Header.Get("ETag")
	if res.StatusCode != http.StatusOK || etag == "" {
		return faultf("objects: the console has no ETag", "%s: %s", p, res.Status)
	}
	former, known := w.etags[etagAt{p, etag}]
	if known && former != e.content {
		return faultf("objects: the console's ETag is that of a former content", "%s: %s", p, etag)
	}
	w.etags[etagAt{p, etag}] = e.content
	return nil
}

// judgeDate checks that a client which asks with the date of a former content gets the new one.
// Dates cannot tell two contents of the same second apart.
func (w *world) judgeDate(p string, old, e *entry) error {
	if !old.isFile() || old.mtime/1e9 == e.mtime/1e9 {
		return nil
	}
	date := time.Unix(0, old.mtime).UTC().Format(http.TimeFormat)
	res, err := w.s3(root, "GET", w.name+"/"+p, "", "If-Modified-Since", date)
	if err == nil && res.Status != http.StatusOK {
		err = faultf("objects: the date of a former content is still valid", "%s: %d", p, res.Status)
	}
	return err
}
