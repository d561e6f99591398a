package s3_test

import (
	"crypto/md5"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/mount/s3"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// rights describes a file's owner, group, mode and whether it has an ACL.
func (w *world) rights(path string) string {
	a := w.attr(path)
	text := fmt.Sprintf("%d:%d %o", a.UID, a.GID, a.Mode&0o7777)
	if must(acl.Read(w.t.Context(), w.meta, &a, acl.Access)) != nil {
		text += " ACL"
	}
	return text
}

func (w *world) permits(path string, user fs.Cred, want uint32) bool {
	a := w.attr(path)
	return must(acl.Read(w.t.Context(), w.meta, &a, acl.Access)).Permits(&a, &user, want)
}

func TestAnUploadKeepsTheRightsOfWhatItReplaces(t *testing.T) {
	w := newWorld(t)
	w.chmod("/bkt", 0o777)
	w.want("200", "PUT", "bkt/source", "new")
	ways := map[string]func(*world){
		"PUT":       func(w *world) { w.want("200", "PUT", "bkt/f", "new", "X-Amz-Meta-A", "1") },
		"copy":      func(w *world) { w.want("200", "PUT", "bkt/f", "", "X-Amz-Copy-Source", "bkt/source") },
		"multipart": func(w *world) { w.complete("200", "bkt/f", w.upload("bkt/f", "new")) },
	}
	writableFor8 := acl.List{
		{Tag: acl.Owner, Perm: 6}, {Tag: acl.NamedUser, Perm: 2, ID: 8}, {Tag: acl.OwningGroup},
		{Tag: acl.Mask, Perm: 6}, {Tag: acl.Other},
	}
	for _, c := range []struct {
		what      string
		user, gid uint32 // the file belongs to 7
		mode      uint32
		list      acl.List
		want      string
	}{
		{"root", 0, 9, 0o600, nil, "7:9 600"},
		{"the owner", 7, 7, 0o400, nil, "7:7 400"},
		{"the owner, outside the group", 7, 9, 0o640, nil, "7:9 640"},
		{"setuid", 8, 8, 0o6775, nil, "7:8 775"},
		{"a writer by ACL", 8, 9, 0o660, writableFor8, "7:9 660 ACL"},
		{"a reader in the group", 8, 8, 0o640, nil, "8:8 640"},
		{"a stranger", 8, 9, 0o664, nil, "8:8 644"},
		{"a stranger, and an excluded group", 8, 9, 0o604, nil, "8:8 600"},
	} {
		user := w.as(accesskey.Key{UID: c.user, AllBuckets: true})
		for way, replace := range ways {
			w.want("204", "DELETE", "bkt/f", "")
			w.want("200", "PUT", "bkt/f", "old")
			ino := w.attr("/bkt/f").Ino
			w.propose(&fs.SetAttr{Ino: ino, Set: fs.SetUID | fs.SetGID, UID: 7, GID: c.gid},
				&fs.SetXattr{Ino: ino, Name: acl.Access, Value: c.list.Bytes()},
				&fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: c.mode})
			replace(user)
			w.has("bkt/f", "new")
			if got := w.rights("/bkt/f"); got != c.want {
				t.Errorf("%s by %s: the file is %s, want %s", way, c.what, got, c.want)
			}
		}
	}

	w.chmod("/bkt", 0o1777)
	w.chmod("/bkt/source", 0o666)
	w.as(accesskey.Key{UID: 8, AllBuckets: true}).want(denied, "PUT", "bkt/source", "other")
}

func TestRacingUploadsKeepAFilePrivate(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "old")
	w.chmod("/bkt/f", 0o600)
	var writers sync.WaitGroup
	for range 32 {
		writers.Go(func() {
			for range 8 {
				if _, err := w.OK(t.Context(), "PUT", "bkt/f", []byte("new")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	if got := w.rights("/bkt/f"); got != "0:0 600" {
		t.Errorf("the file is %s", got)
	}
}

func TestAGroupSharesPrefixes(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetAttr{Ino: w.attr("/bkt").Ino, Set: fs.SetGID, GID: 8})
	w.chmod("/bkt", 0o2775)
	w.want("200", "PUT", "bkt/a/b/roots", "x")
	w.as(accesskey.Key{UID: 8, AllBuckets: true}).want("200", "PUT", "bkt/a/b/members", "x")
	w.as(accesskey.Key{UID: 9, AllBuckets: true}).want(denied, "PUT", "bkt/a/b/strangers", "x")
}

func TestAnUnreadableFileHasNoMD5(t *testing.T) {
	w := newWorld(t)
	w.chmod("/bkt", 0o777)
	w.want("200", "PUT", "bkt/pin", "4711")
	user, sum := w.as(accesskey.Key{UID: 7, AllBuckets: true}), fmt.Sprintf("%x", md5.Sum([]byte("4711")))
	listsSum := func() bool { return strings.Contains(string(user.want("200", "GET", "bkt", "").Body), sum) }
	if !listsSum() {
		t.Error("a readable file is listed without its MD5")
	}
	w.chmod("/bkt/pin", 0o600)
	if listsSum() {
		t.Error("an unreadable file is listed with its MD5")
	}
	user.want("412 PreconditionFailed", "PUT", "bkt/pin", "x", "If-Match", sum)
	user.want("412 PreconditionFailed", "DELETE", "bkt/pin", "", "If-Match", sum)
}

func TestMetadataDoesNotOutliveTheContent(t *testing.T) {
	w := newWorld(t)
	headers := []string{"X-Amz-Meta-A", "1", "Content-Encoding", "br", "Cache-Control", "no-store"}
	replacing := append([]string{"X-Amz-Metadata-Directive", "REPLACE"}, headers...)
	sends := func(key string) string {
		h := w.want("200", "HEAD", "bkt/"+key, "").Header
		return strings.Join([]string{h.Get("X-Amz-Meta-A"), h.Get("X-Amz-Meta-B"), h.Get("Content-Encoding"),
			h.Get("Cache-Control")}, ",")
	}
	w.want("200", "PUT", "bkt/put", "old", headers...)
	w.want("200", "PUT", "bkt/copy", "", "X-Amz-Copy-Source", "bkt/put")
	w.write("/bkt/itself", "old")
	w.want("200", "PUT", "bkt/itself", "", append(replacing, "X-Amz-Copy-Source", "bkt/itself")...)
	w.want("200", "PUT", "bkt/copy-of-itself", "", "X-Amz-Copy-Source", "bkt/itself")
	for _, key := range []string{"put", "copy", "itself", "copy-of-itself"} {
		w.chmod("/bkt/"+key, 0o640)
		if got := sends(key); got != "1,,br,no-store" {
			t.Errorf("%s has %s", key, got)
		}
		ino := w.attr("/bkt/" + key).Ino
		w.propose(&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: 3, Inline: []byte("new")}}},
			&fs.SetXattr{Ino: ino, Name: "user.s3.meta.b", Value: []byte("2")})
		w.want("200", "PUT", "bkt/later", "", "X-Amz-Copy-Source", "bkt/"+key)
		if got := sends(key) + " " + sends("later"); got != ",2,,no-store ,2,,no-store" {
			t.Errorf("after a write, %s and its copy have %s", key, got)
		}
	}
}

// A program copies an object with its attributes, as cp -a and tar do.
func TestMetadataOfAProgramsCopy(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "old", "X-Amz-Meta-A", "1")
	source := w.attr("/bkt/f")
	w.write("/bkt/copy", "old")
	ino := w.attr("/bkt/copy").Ino
	session := w.session()
	for _, name := range must(session.ListXattr(t.Context(), source.Ino)) {
		w.propose(&fs.SetXattr{Ino: ino, Name: name, Value: must(session.GetXattr(t.Context(), source.Ino, name))})
	}
	for _, c := range []struct {
		name  string
		mtime int64
		want  string
	}{
		{"with the same time", source.Mtime, "1"},
		{"with whole seconds", time.Unix(0, source.Mtime).Truncate(time.Second).UnixNano(), "1"},
		{"edited before or after", source.Mtime + 1, ""},
	} {
		w.propose(&fs.SetAttr{Ino: ino, Set: fs.SetMtime, Mtime: c.mtime})
		got := w.want("200", "HEAD", "bkt/copy", "").Header.Get("X-Amz-Meta-A")
		if got != c.want {
			t.Errorf("a copy %s has %q, want %q", c.name, got, c.want)
		}
	}
}

func TestTimesOfObjects(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/f", "x")
	then := time.Date(2020, 1, 2, 3, 4, 5, 999e6, time.UTC)
	w.propose(&fs.SetAttr{Ino: w.attr("/bkt/f").Ino, Set: fs.SetMtime, Mtime: then.UnixNano()})
	const served = "Thu, 02 Jan 2020 03:04:05 GMT"
	listed := w.want("200", "GET", "bkt", "").Text("LastModified")
	if got := w.has("bkt/f", "x").Header.Get("Last-Modified"); got != served || listed != "2020-01-02T03:04:05.000Z" {
		t.Errorf("it is served as of %s, and listed as of %s", got, listed)
	}
	res := w.want("200", "PUT", "bkt/f", "", "X-Amz-Copy-Source", "bkt/f", "X-Amz-Metadata-Directive", "REPLACE")
	if w.has("bkt/f", "x").Header.Get("Last-Modified") == served || res.Text("LastModified") == listed {
		t.Error("a copy onto itself has kept the time")
	}
}

func TestPlusInACopySource(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/a b", "space")
	w.want("200", "PUT", "bkt/a+b", "plus")
	for source, want := range map[string]string{"a+b": "space", "a%20b": "space", "a%2Bb": "plus"} {
		w.want("200", "PUT", "bkt/copy", "", "X-Amz-Copy-Source", "bkt/"+source)
		w.has("bkt/copy", want)
	}
}

func TestUploadsOverAnotherUsersFileAreInHistory(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.Upgrade{})
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: int64(time.Hour)})
	w.chmod("/bkt", 0o777)
	w.want("200", "PUT", "bkt/f", "first")
	w.chmod("/bkt/f", 0o666)
	user := w.as(accesskey.Key{UID: 8, AllBuckets: true})
	user.want("200", "PUT", "bkt/f", "second")
	user.want("200", "PUT", "bkt/f", "third")
	if kept := w.leftovers("/.past/deleted/bkt"); len(kept) != 2 {
		t.Errorf("the trash has %q", kept)
	}
}

func TestARenameOpensNoFile(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "other", "")
	w.want("200", "PUT", "site", "")
	if err := s3.SetPublic(t.Context(), w.meta, "site", s3.PublicRead); err != nil {
		t.Fatal(err)
	}
	ways := map[string]func(to string){
		"copy": func(to string) { w.want("200", "PUT", to, "", "X-Amz-Copy-Source", "bkt/source") },
		"multipart": func(to string) {
			u := w.upload(to)
			part := w.want("200", "PUT", to+"?partNumber=1&uploadId="+u.id, "", "X-Amz-Copy-Source", "bkt/source")
			u.etags = []string{part.Text("ETag")}
			w.complete("200", to, u)
		},
	}
	w.want("200", "PUT", "bkt/source", "secret")
	for _, c := range []struct {
		mode   uint32
		bucket string
		want   string
	}{
		{0o600, "bkt", "0:0 600"}, {0o660, "bkt", "0:0 640"}, {0o444, "bkt", "0:0 644"},
		{0o600, "other", "0:0 600"}, {0o644, "other", "0:0 644"}, {0o600, "site", "0:0 644"},
	} {
		w.chmod("/bkt/source", c.mode)
		for way, copyTo := range ways {
			to := fmt.Sprintf("%s/%s-%o", c.bucket, way, c.mode)
			copyTo(to)
			w.has(to, "secret")
			if got := w.rights("/" + to); got != c.want {
				t.Errorf("%s is %s, want %s", to, got, c.want)
			}
			if c.bucket == "site" {
				w.with("", "").want("200", "GET", to, "")
			}
		}
	}
}

// Release 0.5.0 marks a copied part with the permission bits that the object does not get.
func TestAPartOfAnEarlierReleaseStaysClosed(t *testing.T) {
	for mark, want := range map[string]string{"\x00\x00": "0:0 644", "\x07\x00": "0:0 600"} {
		w := newWorld(t)
		w.want("200", "PUT", "bkt/source", "secret")
		u := w.upload("bkt/copy")
		part := w.want("200", "PUT", "bkt/copy?partNumber=1&uploadId="+u.id, "", "X-Amz-Copy-Source", "bkt/source")
		u.etags = []string{part.Text("ETag")}
		stored := w.attr(fmt.Sprintf("%s/%d/%s/00001", fs.UploadDir, w.attr("/bkt").Ino, u.id))
		w.propose(&fs.SetXattr{Ino: stored.Ino, Name: "user.s3.copied", Value: []byte(mark)})

		w.complete("200", "bkt/copy", u)
		if got := w.rights("/bkt/copy"); got != want {
			t.Errorf("with the mark %q, the copy is %s, want %s", mark, got, want)
		}
	}
}

func TestARenameAdmitsNoNewReader(t *testing.T) {
	denying := acl.List{
		{Tag: acl.Owner, Perm: 6}, {Tag: acl.NamedUser, ID: 7}, {Tag: acl.OwningGroup, Perm: 4},
		{Tag: acl.Mask, Perm: 4}, {Tag: acl.Other, Perm: 4},
	}
	shared := denying.With(acl.Entry{Tag: acl.NamedUser, ID: 7, Perm: 4}).With(acl.Entry{Tag: acl.Other})
	for name, closing := range map[string]func(dir, file fs.Ino) fs.Op{
		"a closed folder": func(dir, _ fs.Ino) fs.Op { return &fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o700} },
		"another group": func(_, file fs.Ino) fs.Op {
			return &fs.SetAttr{Ino: file, Set: fs.SetMode | fs.SetGID, Mode: 0o640, GID: 7}
		},
		"a share of the folder alone": func(dir, _ fs.Ino) fs.Op {
			return &fs.SetXattr{Ino: dir, Name: acl.Default, Value: shared.Bytes()}
		},
		"a denied group": func(_, file fs.Ino) fs.Op {
			return &fs.SetAttr{Ino: file, Set: fs.SetMode | fs.SetGID, Mode: 0o604, GID: 7}
		},
		"a denied user": func(_, file fs.Ino) fs.Op { return &fs.SetXattr{Ino: file, Name: acl.Access, Value: denying.Bytes()} },
		"a share":       func(_, file fs.Ino) fs.Op { return &fs.SetXattr{Ino: file, Name: acl.Access, Value: shared.Bytes()} },
	} {
		w := newWorld(t)
		w.want("200", "PUT", "bkt/old/file", "secret")
		if strings.Contains(name, "alone") {
			w.chmod("/bkt/old/file", 0o640)
		}
		w.propose(closing(w.attr("/bkt/old").Ino, w.attr("/bkt/old/file").Ino))
		w.want("200", "PUT", "other", "")
		w.chmod("/other", 0o755)
		for _, to := range []string{"bkt/new/file", "other/file"} {
			w.want("200", "PUT", to, "", "X-Amz-Copy-Source", "bkt/old/file")
			for _, user := range []fs.Cred{{UID: 7, GID: 7}, {UID: 7}, {UID: 8, GID: 7}, {UID: 8}, {UID: 8, GID: 8}} {
				couldRead := w.permits("/bkt/old", user, 1) && w.permits("/bkt/old/file", user, 4)
				if w.permits("/"+to, user, 4) && !couldRead {
					t.Errorf("%s: %v reads %s, which is %s", name, user, to, w.rights("/"+to))
				}
			}
		}
	}
}

func TestACopyOutOfAClosedBucketStaysClosed(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "other", "")
	w.chmod("/other", 0o755)
	w.want("200", "PUT", "bkt/file", "secret")
	for mode, want := range map[uint32]bool{0o750: false, 0o755: true} {
		w.chmod("/bkt", mode)
		to := fmt.Sprintf("other/%o", mode)
		w.want("200", "PUT", to, "", "X-Amz-Copy-Source", "bkt/file")
		if got := w.permits("/"+to, fs.Cred{UID: 8, GID: 8}, 4); got != want {
			t.Errorf("that another user reads %s is %v", to, got)
		}
	}
}
