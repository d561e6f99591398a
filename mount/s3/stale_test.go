package s3_test

import (
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// described returns an object's content, and the headers that describe it.
func (w *world) described(key string) string {
	res := w.want("200", "GET", "bkt/"+key, "")
	list := []string{string(res.Body)}
	for _, name := range []string{"X-Amz-Meta-Sum", "X-Amz-Meta-Tool", "X-Amz-Meta-Label", "Content-Encoding"} {
		if value := res.Header.Get(name); value != "" {
			list = append(list, value)
		}
	}
	return strings.Join(list, " ")
}

func (w *world) wantDescribed(when, key, want string) {
	w.t.Helper()
	if got := w.described(key); got != want {
		w.t.Errorf("%s, %s is %q, want %q", when, key, got, want)
	}
}

// copyAttributes sets the extended attributes and the mtime of another file, and removes nothing.
func (w *world) copyAttributes(from, to string) {
	source := w.attr("/bkt/" + from)
	ino := w.attr("/bkt/" + to).Ino
	session := w.session()
	for _, name := range must(session.ListXattr(w.t.Context(), source.Ino)) {
		w.propose(&fs.SetXattr{Ino: ino, Name: name, Value: must(session.GetXattr(w.t.Context(), source.Ino, name))})
	}
	w.propose(&fs.SetAttr{Ino: ino, Set: fs.SetMtime, Mtime: source.Mtime})
}

// copyInPlace does what cp -a, wakefs cp and tar --xattrs --overwrite do.
func (w *world) copyInPlace(from, to string) {
	content := w.want("200", "GET", "bkt/"+from, "").Body
	a, err := w.files.Resolve(w.t.Context(), "/bkt/"+to, false)
	if err == nil {
		w.propose(&fs.SetAttr{Ino: a.Ino, Set: fs.SetSize},
			&fs.Commit{Ino: a.Ino, Extents: []fs.Extent{{Len: int64(len(content)), Inline: content}}})
	} else {
		w.write("/bkt/"+to, string(content))
	}
	w.copyAttributes(from, to)
}

func (w *world) label(key string) {
	w.propose(&fs.SetXattr{Ino: w.attr("/bkt/" + key).Ino, Name: "user.s3.meta.label", Value: []byte("red")})
}

// An uploader stores an object, with pairs of a header's name in lower case and its value.
type uploader func(w *world, key, content string, headers ...string)

func uploadNow(w *world, key, content string, headers ...string) {
	w.want("200", "PUT", "bkt/"+key, content, headers...)
}

// uploadAsRelease4 stores what release 0.4.0 does.
func uploadAsRelease4(w *world, key, content string, headers ...string) {
	w.want("200", "PUT", "bkt/"+key, content)
	a := w.attr("/bkt/" + key)
	record := fs.AppendInt(fs.AppendUint(fs.AppendUint(nil, a.Ino), uint64(0)), a.Mtime)
	for i := 0; i < len(headers); i += 2 {
		name := "user.s3.header." + headers[i]
		if meta, ok := strings.CutPrefix(headers[i], "x-amz-meta-"); ok {
			name = "user.s3.meta." + meta
		}
		record = fs.AppendUint(record, crc32.ChecksumIEEE([]byte(name+"\x00"+headers[i+1])))
		w.propose(&fs.SetXattr{Ino: a.Ino, Name: name, Value: []byte(headers[i+1])},
			&fs.SetXattr{Ino: a.Ino, Name: "user.s3.origin", Value: record})
	}
}

func TestHeadersStayWithTheirUpload(t *testing.T) {
	w := newWorld(t)
	releases := map[string]uploader{"now": uploadNow, "0.4.0": uploadAsRelease4}
	putBack := map[string]string{"now": "A br", "0.4.0": "A"} // which has not recorded the size
	for want, headers := range map[string][]string{
		"B":        nil,
		"B zip":    {"x-amz-meta-tool", "zip"},
		"B b":      {"x-amz-meta-sum", "b"},
		"B b br":   {"x-amz-meta-sum", "b", "content-encoding", "br"},
		"B zip br": {"x-amz-meta-tool", "zip", "content-encoding", "br"},
	} {
		for first, uploadA := range releases {
			for second, uploadB := range releases {
				dir := want + "/" + first + "/" + second + "/"
				uploadA(w, dir+"a", "A", "x-amz-meta-sum", "a", "content-encoding", "br")
				uploadB(w, dir+"b", "B", headers...)
				w.copyInPlace(dir+"a", dir+"backup")
				w.wantDescribed("as a copy", dir+"backup", "A a br")

				w.copyInPlace(dir+"b", dir+"a")
				w.wantDescribed("overwritten", dir+"a", want)
				w.copyInPlace(dir+"a", dir+"copy")
				w.wantDescribed("as a copy of what was overwritten", dir+"copy", want)
				w.want("200", "PUT", "bkt/"+dir+"object", "", "X-Amz-Copy-Source", "bkt/"+dir+"a")
				w.wantDescribed("as S3's copy", dir+"object", want)

				w.copyInPlace(dir+"backup", dir+"copy")
				w.wantDescribed("overwritten twice", dir+"copy", "A a br")
				w.copyInPlace(dir+"backup", dir+"a")
				w.wantDescribed("put back", dir+"a", putBack[first])
			}
		}
	}
}

// rsync copies only the attributes if two files have the same size, and times in the same second.
func TestHeadersWithoutTheirContent(t *testing.T) {
	w := newWorld(t)
	uploadNow(w, "a", "A")
	uploadNow(w, "b", "B", "x-amz-meta-sum", "b")
	w.copyAttributes("b", "a")
	w.wantDescribed("with the attributes of b", "a", "A")
}

func TestHeadersOfUploadsInOneSecond(t *testing.T) {
	w := newWorld(t)
	uploadNow(w, "a", "A", "content-encoding", "br")
	second := time.Unix(0, w.attr("/bkt/a").Mtime).Truncate(time.Second)
	w.write("/bkt/longer", "longer")
	w.propose(&fs.SetAttr{Ino: w.attr("/bkt/longer").Ino, Set: fs.SetMtime, Mtime: second.UnixNano()})
	w.copyInPlace("a", "copy")
	w.copyInPlace("longer", "copy")
	w.wantDescribed("overwritten from an archive", "copy", "longer")
}

func TestAProgramsHeadersAreSent(t *testing.T) {
	w := newWorld(t)
	uploadNow(w, "a", "A", "content-encoding", "br")
	uploadNow(w, "b", "B", "x-amz-meta-sum", "b")
	w.label("b")
	w.copyInPlace("b", "a")
	w.wantDescribed("overwritten", "a", "B b red")

	uploadAsRelease4(w, "old", "old", "x-amz-meta-sum", "o")
	w.label("old")
	w.wantDescribed("with a label", "old", "old o red")
	w.write("/bkt/other", "new")
	w.copyInPlace("other", "old")
	w.wantDescribed("edited", "old", "new red")
}

// A file that is overwritten every night must not run out of extended attributes.
func TestRecordsDoNotPileUp(t *testing.T) {
	w := newWorld(t)
	for _, night := range []string{"1", "2", "3"} {
		uploadNow(w, "latest", night, "x-amz-meta-sum", night)
		w.copyInPlace("latest", "current")
	}
	if names := must(w.session().ListXattr(t.Context(), w.attr("/bkt/current").Ino)); len(names) != 2 {
		t.Errorf("the file has %q", names)
	}
}
