package s3_test

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/s3/s3test"
)

func TestAnUploadHasTheEventsOfAClose(t *testing.T) {
	w := newWorld(t)
	events, removals := w.watch(allEvents), w.watch(fs.EventRemove)
	w.want("200", "PUT", "bkt/a/f", "one", "X-Amz-Meta-Color", "red", "Content-Type", "text/x-own")
	events("create /bkt/a", "create /bkt/a/f", "arrive /bkt/a/f", "close /bkt/a/f")
	if got := must(w.meta.GetXattr(t.Context(), w.attr("/bkt/a/f").Ino, "user.s3.meta.color")); string(got) != "red" {
		t.Errorf("the attribute is %q", got)
	}
	w.want("200", "PUT", "bkt/a/f", "two")
	events("remove /bkt/a/f", "create /bkt/a/f", "arrive /bkt/a/f", "close /bkt/a/f")
	removals() // as when an editor saves
	w.want("204", "DELETE", "bkt/a/f", "")
	removals("remove /bkt/a/f", "remove /bkt/a")
}

func TestKeysThatCannotBePaths(t *testing.T) {
	w := newWorld(t)
	w.want("200", "PUT", "bkt/file", "x")
	w.want("200", "PUT", "bkt/dir/file", "x")
	ino, _, _ := w.meta.Alloc(t.Context())
	w.propose(&fs.Create{Parent: w.attr("/bkt").Ino, Name: "link", Ino: ino, Mode: fs.ModeSymlink, Target: "dir"})
	for key, want := range map[string]string{
		"dir//file": "400 InvalidArgument", "/file": "400 InvalidArgument", "dir/../file": "400 InvalidArgument",
		"./file": "400 InvalidArgument", "nul\x00": "400 InvalidArgument", "\xff": "400 InvalidArgument",
		strings.Repeat("x", 256): "400 KeyTooLongError", strings.Repeat("x/", 512) + "x": "400 KeyTooLongError",
		"file/below": "409 ObjectParentIsFile", "link/file": "409 ObjectParentIsFile",
		"dir": "409 ExistingObjectIsDirectory", "link": "409 ExistingObjectIsDirectory", "new/": "400 InvalidArgument",
	} {
		w.want(want, "PUT", "bkt/"+key, "other")
		w.want("404 NoSuchKey", "GET", "bkt/"+key, "")
		w.want("204", "DELETE", "bkt/"+key, "")
	}
	w.lists("dir/file", "file")
	w.has("bkt/file", "x")
}

func TestFolders(t *testing.T) {
	w := newWorld(t)
	must(w.files.MkdirAll(t.Context(), &fs.Cred{}, "/bkt/made", 0o755))
	for _, key := range []string{"implied/a/f", "made/f", "changed/f", "put/f", "put/"} {
		w.want("200", "PUT", "bkt/"+key, "")
	}
	w.chmod("/bkt/changed", 0o750)
	w.lists("changed/", "changed/f", "implied/a/f", "made/", "made/f", "put/", "put/f")
	w.want("404", "HEAD", "bkt/implied/", "")
	for _, key := range []string{"implied/a/f", "made/f", "changed/f", "put/"} {
		w.want("204", "DELETE", "bkt/"+key, "")
	}
	w.lists("changed/", "made/", "put/f")
	w.want("409 BucketNotEmpty", "DELETE", "bkt", "")
	w.want("200", "POST", "bkt?delete",
		"<Delete><Object><Key>changed/</Key></Object><Object><Key>made/</Key></Object><Object><Key>put/f</Key></Object></Delete>")
	w.want("204", "DELETE", "bkt", "")
}

func TestListingsAgainstASortedList(t *testing.T) {
	w, r := newWorld(t), testkit.Rand(t)
	word := func(letters string, n int) (s string) {
		for range n {
			s += string(letters[r.IntN(len(letters))])
		}
		return s
	}
	var all []string
	for range 150 {
		key := word("a-+0", 1+r.IntN(2)) + word("a-+0//", r.IntN(5))
		if must(w.Do(t.Context(), "PUT", "bkt/"+key, nil)).Status == 200 {
			all = append(all, key)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for range 60 {
		prefix, delimiter, after := word("a-0/", r.IntN(3)), word("///-a", r.IntN(5)/2), word("a-+0/", r.IntN(4))
		var keys, prefixes []string
		for _, key := range all {
			rest, ok := strings.CutPrefix(key, prefix)
			if i := strings.Index(rest, delimiter); ok && delimiter != "" && i >= 0 {
				if p := prefix + rest[:i+len(delimiter)]; p > after {
					prefixes = slices.Compact(append(prefixes, p))
				}
			} else if ok && key > after {
				keys = append(keys, key)
			}
		}
		q := url.Values{"prefix": {prefix}, "delimiter": {delimiter}, "start-after": {after},
			"max-keys": {word("1379", 1+r.IntN(2))}}
		gotKeys, gotPrefixes, err := w.List(t.Context(), "bkt", q)
		if err != nil || !slices.Equal(gotKeys, keys) || !slices.Equal(gotPrefixes, prefixes) {
			t.Fatalf("%q: %v\n got %q %q\nwant %q %q", q, err, gotKeys, gotPrefixes, keys, prefixes)
		}
	}
	w.want("200", "POST", "bkt?delete", "<Delete><Object><Key>"+strings.Join(all,
		"</Key></Object><Object><Key>")+"</Key></Object></Delete>")
	w.want("204", "DELETE", "bkt", "")
}

func TestRacingConditionalWrites(t *testing.T) {
	w := newWorld(t)
	nodes := []*s3test.Client{w.Client}
	for range 2 {
		nodes = append(nodes, w.serve(must(net.Listen("tcp", "127.0.0.1:0")), w.session))
	}
	for round, header := range []string{"If-None-Match", "If-Match"} {
		value := "*"
		if round > 0 {
			value = w.want("200", "HEAD", "bkt/a/lock", "").Header.Get("ETag")
		}
		var winners atomic.Int32
		var wg sync.WaitGroup
		for i := range 32 {
			wg.Go(func() {
				switch res := must(nodes[i%3].Do(t.Context(), "PUT", "bkt/a/lock", fmt.Append(nil, round, i), header,
					value)); res.Status {
				case 200:
					winners.Add(1)
				case 412:
				default:
					t.Error(outcome(res))
				}
			})
		}
		wg.Wait()
		if winners.Load() != 1 {
			t.Fatalf("%s: %d writers have won", header, winners.Load())
		}
	}
}

func TestETagsOfFilesThatOthersWrite(t *testing.T) {
	w := newWorld(t)
	etag := w.want("200", "PUT", "bkt/f", "one").Header.Get("ETag")
	if want := fmt.Sprintf(`"%x"`, md5.Sum([]byte("one"))); etag != want {
		t.Fatalf("the ETag is %s, want %s", etag, want)
	}
	for _, content := range []string{"two", "six"} {
		w.write("/bkt/f", content)
		w.want("412 PreconditionFailed", "PUT", "bkt/f", "lost", "If-Match", etag)
		now := w.has("bkt/f", content).Header.Get("ETag")
		if listed := w.want("200", "GET", "bkt", "").Text("ETag"); now == etag || !strings.HasSuffix(now, `-1"`) ||
			listed != now {
			t.Fatalf("after %s the ETag is %s, and listed as %s", etag, now, listed)
		}
		etag = now
	}
	w.want("304", "GET", "bkt/f", "", "If-None-Match", etag)
}

func TestRanges(t *testing.T) {
	w, data := newWorld(t), noise(1, fs.MaxStripe+100)
	w.want("200", "PUT", "bkt/f", data)
	ino := w.attr("/bkt/f").Ino
	w.propose(&fs.Punch{Ino: ino, Off: 10, Len: 20}, &fs.SetAttr{Ino: ino, Set: fs.SetSize, Size: int64(len(data) + 5)})
	data = data[:10] + strings.Repeat("\x00", 20) + data[30:] + "\x00\x00\x00\x00\x00"
	w.has("bkt/f", data)
	for spec, want := range map[string]string{
		"5-34": data[5:35], "-10": data[len(data)-10:], "4194300-": data[4194300:], "1000000-9999999": data[1000000:],
	} {
		if res := w.want("206", "GET", "bkt/f", "", "Range", "bytes="+spec); string(res.Body) != want {
			t.Errorf("%s has the wrong bytes", spec)
		}
	}
	w.want("416 InvalidRange", "GET", "bkt/f", "", "Range", "bytes=9999999-")
	w.want("200", "HEAD", "bkt/f", "", "Range", "bytes=0-1", "If-Range", `"other"`)
}

// changingMeta changes the file system just before the extents of a file are read.
type changingMeta struct {
	fs.Meta
	change func(off int64)
}

func (m changingMeta) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	m.change(off)
	return m.Meta.Extents(ctx, ino, off, length)
}

func TestADownloadIsNeverAMixture(t *testing.T) {
	w := newWorld(t)
	w.write("/bkt/f", "")
	ino := w.attr("/bkt/f").Ino
	fill := func(c byte) { // too many extents to come with the attributes
		for i := range int64(40) {
			w.propose(&fs.Commit{Ino: ino, Extents: []fs.Extent{{Off: i, Len: 1, Inline: []byte{c}}}})
		}
	}
	fill('a')
	var once sync.Once
	w.Client = w.serve(must(net.Listen("tcp", "127.0.0.1:0")), func() fs.Meta {
		m := w.session()
		return changingMeta{m, func(int64) { once.Do(func() { fill('b') }) }}
	})
	if res := w.has("bkt/f", strings.Repeat("b", 40)); res.Header.Get("ETag") != w.want("200", "HEAD", "bkt/f",
		"").Header.Get("ETag") {
		t.Error("the new content came with the old ETag")
	}
}

func TestCopiesMoveNoData(t *testing.T) {
	w, data := newWorld(t), noise(1, 100<<10)
	put := w.want("200", "PUT", "bkt/f", data, "X-Amz-Meta-A", "1", "X-Amz-Tagging", "k=v")
	shards := w.shards.Load()
	w.want("200", "PUT", "bkt/copy", "", "X-Amz-Copy-Source", "bkt/f")
	w.want("200", "PUT", "bkt/summed", "", "X-Amz-Copy-Source", "/bkt/f", "X-Amz-Checksum-Algorithm", "SHA1")
	w.want("412 PreconditionFailed", "PUT", "bkt/copy", "", "X-Amz-Copy-Source", "bkt/f", "If-None-Match", "*")
	w.want("200", "PUT", "bkt/f", "", "X-Amz-Copy-Source", "bkt/f", "X-Amz-Metadata-Directive", "REPLACE",
		"X-Amz-Meta-B", "2")
	if h := w.has("bkt/f", data).Header; h.Get("X-Amz-Meta-A") != "" || h.Get("X-Amz-Meta-B") != "2" ||
		h.Get("X-Amz-Tagging-Count") != "1" {
		t.Errorf("after a copy onto itself: %v", h)
	}
	w.want("204", "DELETE", "bkt/f", "")
	h := w.has("bkt/copy", data).Header
	if h.Get("ETag") != put.Header.Get("ETag") || h.Get("X-Amz-Meta-A") != "1" || w.shards.Load() != shards {
		t.Errorf("%d new shards; %v", w.shards.Load()-shards, h)
	}
	if w.want("200", "HEAD", "bkt/summed", "", "X-Amz-Checksum-Mode", "ENABLED").Header.Get("X-Amz-Checksum-Sha1") == "" {
		t.Error("the copy lacks the checksum that was asked for")
	}
}

func TestOverwrittenObjectsAreInHistory(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn})
	kept := func(want string) {
		t.Helper()
		a := fs.Attr{Ino: fs.TrashIno}
		for _, name := range []string{"bkt", "a", "f"} {
			a = must(w.meta.Lookup(t.Context(), a.Ino, name))
		}
		b := make([]byte, 10)
		b = b[:must(w.files.ReadCommitted(t.Context(), a.Ino, b))]
		if string(b) != want {
			t.Fatalf("the trash has %q, want %q", b, want)
		}
	}
	w.want("200", "PUT", "bkt/a/f", "one")
	w.want("200", "PUT", "bkt/a/f", "two")
	kept("one")
	w.want("204", "DELETE", "bkt/a/f", "")
	kept("two")
	w.complete("200", "bkt/g", w.upload("bkt/g", "part"))
	if list := must(w.meta.ReadDir(t.Context(), fs.TrashIno, "", 10)); len(list) != 1 {
		t.Errorf("parts are in the trash: %v", list)
	}
}

func TestQuotas(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn})
	w.propose(&fs.SetQuota{Dir: w.attr("/bkt").Ino, MaxBytes: 100 << 10, MaxFiles: 3})
	w.want("200", "PUT", "bkt/f", noise(1, 60<<10))
	w.want("200", "PUT", "bkt/f", noise(2, 60<<10)) // the old one makes room
	w.want("403 QuotaExceeded", "PUT", "bkt/g", noise(3, 60<<10))
	w.want("403 QuotaExceeded", "PUT", "bkt/g", "", "X-Amz-Copy-Source", "bkt/f")
	w.want("403 QuotaExceeded", "PUT", "bkt/a/b/c/g", "")
	first, second := w.upload("bkt/g", noise(4, 30<<10)), w.upload("bkt/h")
	w.want("403 QuotaExceeded", "PUT", "bkt/h?partNumber=1&uploadId="+second.id, noise(5, 30<<10))
	w.complete("200", "bkt/g", first)
	w.lists("f", "g")
}

func TestRacingDeletesLeaveNoFolder(t *testing.T) {
	w := newWorld(t)
	nodes := []*s3test.Client{w.Client, w.serve(must(net.Listen("tcp", "127.0.0.1:0")), w.session)}
	var wg sync.WaitGroup
	for i := range 16 {
		wg.Go(func() {
			for range 10 {
				for _, method := range []string{"PUT", "DELETE"} {
					if _, err := nodes[i%2].OK(t.Context(), method, fmt.Sprintf("bkt/a/%d/%d", i%3, i), nil); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	w.lists()
}

func TestQuotaCountsOverlappingParts(t *testing.T) {
	w := newWorld(t)
	w.propose(&fs.SetHistory{Mode: fs.HistoryOn})
	w.propose(&fs.SetQuota{Dir: w.attr("/bkt").Ino, MaxBytes: 100 << 10})
	admitted := make(chan struct{})
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		Got100Continue: func() { close(admitted) },
	})
	part := noise(1, 60<<10)
	slow := must(w.Request(ctx, "PUT", "bkt/slow?partNumber=1&uploadId="+w.upload("bkt/slow").id, []byte(part)))
	slow.Header.Set("Expect", "100-continue")
	body, sender := io.Pipe()
	defer sender.Close()
	slow.Body = body
	result := make(chan string, 1)
	go func() { result <- outcome(must(w.Send(slow))) }()
	<-admitted
	w.upload("bkt/fast", part)
	must(io.WriteString(sender, part))
	sender.Close()
	if got := <-result; got != "403 QuotaExceeded" {
		t.Errorf("the part that ended last got %s", got)
	}
}
