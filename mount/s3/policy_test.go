package s3_test

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

func TestBucketPolicy(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "x")
	anybody := w.with("", "")
	const (
		read = `{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::bkt/*"`
		list = `{"Sid": "List", "Effect": "Allow", "Principal": {"AWS": ["*"]},
			"Action": ["s3:GetBucketLocation", "s3:ListBucket"], "Resource": ["arn:aws:s3:::bkt"]}`
	)
	policy := func(statements string) string { return `{"Version": "2012-10-17", "Statement": ` + statements + `}` }
	for _, other := range []string{
		read + `, "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}`,
		read + `, "Effect": "Deny"}`,
		read + `, "Principal": {"AWS": "arn:aws:iam::1:root"}}`,
		read + `, "Resource": "arn:aws:s3:::bkt/public/*"}`,
		read + `, "Resource": "arn:aws:s3:::other/*"}`,
		read + `, "Action": ["s3:GetObject", "s3:PutObject"]}`,
		list, `[]`,
	} {
		w.want("501 NotImplemented", "PUT", "bkt?policy", policy(other))
	}
	w.want("400 MalformedPolicy", "PUT", "bkt?policy", "<x/>")
	w.as(accesskey.Key{UID: 7, AllBuckets: true}).want(denied, "PUT", "bkt?policy", policy(read+"}"))
	w.want("404 NoSuchBucketPolicy", "GET", "bkt?policy", "")
	anybody.want(denied, "GET", "bkt/f", "")

	for text, listing := range map[string]string{read + "}": denied, "[" + read + "}," + list + "]": "200"} {
		text := policy(text)
		for range 2 { // what is read back must mean the same
			w.want("204", "PUT", "bkt?policy", text)
			anybody.has("bkt/f?1767225600", "x")
			anybody.want(listing, "GET", "bkt", "")
			anybody.want(denied, "DELETE", "bkt?policy", "")
			text = string(w.want("200", "GET", "bkt?policy", "").Body)
			w.want("204", "DELETE", "bkt?policy", "")
			anybody.want(denied, "GET", "bkt/f", "")
		}
	}
}

func TestACopyOfAPublicBucketIsPrivate(t *testing.T) {
	w := newWorld(t)
	if err := s3.SetPublic(t.Context(), w.meta, "bkt", s3.PublicList); err != nil {
		t.Fatal(err)
	}
	from := w.attr("/bkt").Ino
	to := must(w.files.MkdirAll(t.Context(), &fs.Cred{}, "/copy", 0o755)).Ino
	for _, name := range must(w.meta.ListXattr(t.Context(), from)) {
		w.propose(&fs.SetXattr{Ino: to, Name: name, Value: must(w.meta.GetXattr(t.Context(), from, name))})
	}
	w.with("", "").want("200", "GET", "bkt", "")
	w.with("", "").want(denied, "GET", "copy", "")
}

func TestHealth(t *testing.T) {
	w := newWorld(t)
	balancer := w.with("", "")
	balancer.want("200", "GET", "_health", "")
	balancer.want("200", "HEAD", "_health", "")
	if err := w.node.Close(); err != nil {
		t.Fatal(err)
	}
	balancer.want("503 ServiceUnavailable", "GET", "_health", "")
}
