package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/wakefs/wakefs/fs"
)

// success is the kind of a nil error.
const success = fs.KindLast

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
}

// want checks an error's kind, and parts of its text.
func want(t testing.TB, err error, kind fs.Kind, texts ...string) {
	t.Helper()
	if fs.KindOf(err) != kind {
		t.Fatalf("the error is %v, want %v", err, kind)
	}
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) {
			t.Fatalf("%q does not say %q", err, text)
		}
	}
}

func wantNames(t *testing.T, b Bucket, prefix string, names ...string) {
	t.Helper()
	var got []string
	err := b.List(t.Context(), prefix, func(o Object) error {
		got = append(got, o.Name)
		return nil
	})
	slices.Sort(got)
	slices.Sort(names)
	if err != nil || !slices.Equal(got, names) {
		t.Fatalf("%q lists %q, want %q; %v", prefix, got, names, err)
	}
}

func TestMem(t *testing.T) {
	conform(t, func(*testing.T) Bucket { return NewMem() })
}

// conform tests the contract of Bucket. empty returns a bucket without objects.
func conform(t *testing.T, empty func(*testing.T) Bucket) {
	for name, test := range map[string]func(*testing.T, Bucket){
		"contents": testContents, "ranges": testRanges, "missing": testMissing, "names": testNames,
		"listing": testListing, "pages": testPages, "canceled": testCanceled,
	} {
		t.Run(name, func(t *testing.T) { test(t, empty(t)) })
	}
}

func testContents(t *testing.T, b Bucket) {
	for _, content := range [][]byte{
		noise(8 << 20), nil, noise(1), []byte("<Error><Code>NoSuchKey</Code></Error>"), []byte("<html></html>"),
	} {
		data := slices.Clone(content)
		size := int64(len(data))
		want(t, b.Put(t.Context(), "a/b", data), success)
		for _, limit := range []int64{size, math.MaxInt64} {
			clear(data) // the bucket must not share it
			data = must(b.Get(t.Context(), "a/b", limit))
			if !bytes.Equal(data, content) {
				t.Fatalf("an object of %d bytes has changed", size)
			}
		}
		_, err := b.Get(t.Context(), "a/b", size-1)
		want(t, err, fs.KindCorrupt)
	}
}

func testRanges(t *testing.T, b Bucket) {
	const size = 100_000
	data := noise(size)
	want(t, b.Put(t.Context(), "a", data), success)
	for _, r := range []struct {
		off, length int64
		kind        fs.Kind
	}{
		{0, 1, success}, {0, size, success}, {777, 70_000, success}, {size - 1, 1, success}, {size, 0, success},
		{0, size + 1, fs.KindCorrupt}, {size - 1, 2, fs.KindCorrupt}, {size, 1, fs.KindCorrupt},
		{1 << 40, 1, fs.KindCorrupt}, {-1, 1, fs.KindInvalid}, {math.MaxInt64, 1, fs.KindInvalid},
	} {
		into := make([]byte, r.length)
		want(t, b.GetRange(t.Context(), "a", r.off, into), r.kind)
		if r.kind == success && !bytes.HasPrefix(data[r.off:], into) {
			t.Errorf("the %d bytes at %d are wrong", r.length, r.off)
		}
	}
	want(t, b.Put(t.Context(), "a", nil), success)
	want(t, b.GetRange(t.Context(), "a", 0, data), fs.KindCorrupt)
}

func testMissing(t *testing.T, b Bucket) {
	wantNames(t, b, "")
	want(t, b.Put(t.Context(), "was/here", noise(1)), success)
	for _, name := range []string{"was/here", "never/here"} {
		want(t, b.Delete(t.Context(), name), success)
		_, err := b.Get(t.Context(), name, 1)
		want(t, err, fs.KindNotFound, "get "+name+":")
		want(t, b.GetRange(t.Context(), name, 0, noise(1)), fs.KindNotFound)
	}
	wantNames(t, b, "")
}

func testNames(t *testing.T, b Bucket) {
	names := []string{"a b", "a+b", "a%20b", "ä/日本", "b?c=d&e#f", `<'">`, "~*:@$,;()"}
	for _, name := range names {
		want(t, b.Put(t.Context(), name, []byte(name)), success)
	}
	for _, name := range names {
		wantNames(t, b, name, name)
		if got := must(b.Get(t.Context(), name, 100)); string(got) != name {
			t.Errorf("%q holds %q", name, got)
		}
	}
	for _, name := range []string{"", ".", "../a", "/a", "a/", "a//b", "\xff"} {
		want(t, b.Put(t.Context(), name, nil), fs.KindInvalid)
		want(t, b.Delete(t.Context(), name), fs.KindInvalid)
	}
	wantNames(t, b, "", names...)
}

func testListing(t *testing.T, b Bucket) {
	for _, name := range []string{"owner", "packs/1", "packs/2/3", "packs-old"} {
		want(t, b.Put(t.Context(), name, noise(5)), success)
	}
	wantNames(t, b, "packs/", "packs/1", "packs/2/3")
	wantNames(t, b, "pa", "packs/1", "packs/2/3", "packs-old")
	wantNames(t, b, "points/")
	var seen []Object
	stop := errors.New("stop")
	err := b.List(t.Context(), "", func(o Object) error {
		seen = append(seen, o)
		return stop
	})
	if err != stop || len(seen) != 1 {
		t.Fatalf("a stopped listing gives %v, %v", seen, err)
	}
	if seen[0].Size != 5 || time.Since(seen[0].Modified).Abs() > time.Hour {
		t.Errorf("the entry is %v", seen[0])
	}
}

func testPages(t *testing.T, b Bucket) {
	var names []string
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range 1010 {
		name := fmt.Sprintf("%d/+ %d", i%3, i)
		names = append(names, name)
		puts.Go(func() error { return b.Put(t.Context(), name, []byte{1}) })
	}
	want(t, puts.Wait(), success)
	wantNames(t, b, "", names...)
	want(t, deleteAll(t.Context(), b), success)
	wantNames(t, b, "")
}

func deleteAll(ctx context.Context, b Bucket) error {
	return b.List(ctx, "", func(o Object) error { return b.Delete(ctx, o.Name) })
}

func testCanceled(t *testing.T, b Bucket) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, call := range calls {
		want(t, call(ctx, b), fs.KindCanceled)
	}
	wantNames(t, b, "")
}
