package metacache_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// slowRTT is the round-trip time of a slow link to the metadata service.
const slowRTT = 40 * time.Millisecond

// TestPrefetchOnSlowLink checks that using many files of a directory does not cost a round trip per
// file.
func TestPrefetchOnSlowLink(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulatePrefetchOnSlowLink)
}

func simulatePrefetchOnSlowLink(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	mine, meta := remoteClient(w, "a", slowRTT)
	other, _ := cachingClient(w, "b")
	lookup := func(dir fs.Ino, name string, want fs.Kind) fs.Attr {
		t.Helper()
		a, err := mine.Lookup(ctx, dir, name)
		if (err != nil || want != 0) && fs.KindOf(err) != want {
			t.Fatalf("%s: %v", name, err)
		}
		return a
	}
	atMost := func(what string, most int64) {
		t.Helper()
		if n := meta.requests.Swap(0); n > most {
			t.Errorf("%s: %d requests, want at most %d", what, n, most)
		}
	}

	const files = 100
	dir, err := other.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "dir", Mode: fs.ModeDir | 0o755})
	if err != nil {
		t.Fatal(err)
	}
	text := func(i int) []byte { return fmt.Appendf(nil, "this is file %d", i) }
	for i := range files {
		if err := other.WriteFile(ctx, testcluster.Root, fmt.Sprintf("/dir/%03d", i), text(i), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	meta.requests.Store(0)
	for i := range files {
		lookup(dir.Ino, fmt.Sprintf("%03d", i), 0)
	}
	atMost("lookups in an unlisted directory", 10)

	begin := time.Now()
	for i := range files {
		got, err := mine.ReadFile(ctx, lookup(dir.Ino, fmt.Sprintf("%03d", i), 0).Ino, 1000)
		if err != nil || !bytes.Equal(got, text(i)) {
			t.Fatalf("file %d has %q, %v", i, got, err)
		}
	}
	if took := time.Since(begin); took > files*slowRTT/2 {
		t.Errorf("reading %d files took %v: they were not read ahead", files, took)
	}

	for range 4 { // a program that pauses to compute, or waits for a large file
		time.Sleep(fs.LeaseTTL + fs.LeaseTTL/2)
		lookup(dir.Ino, "001", 0)
	}
	atMost("names after pauses", 2)

	own, err := mine.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "own", Mode: fs.ModeDir | 0o755})
	if err != nil {
		t.Fatal(err)
	}
	// as rsync does
	if _, err := mine.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: own.Ino, Set: fs.SetMtime, Mtime: 1}); err != nil {
		t.Fatal(err)
	}
	meta.requests.Store(0)
	for i := range files {
		lookup(own.Ino, fmt.Sprint(i), fs.KindNotFound)
	}
	atMost("new names in a directory made here, with times", 2)

	if err := mine.WriteFile(ctx, testcluster.Root, "/own/file", text(0), 0o644); err != nil {
		t.Fatal(err)
	}
	meta.contents.Store(0)
	got, err := mine.ReadFile(ctx, lookup(own.Ino, "file", 0).Ino, 1000)
	if n := meta.contents.Load(); err != nil || !bytes.Equal(got, text(0)) || n > 0 {
		t.Errorf("the file just written is %q (%v), after %d requests", got, err, n)
	}
}

// TestRelistAfterManyChanges checks that attributes are fetched with the listing, not one by one,
// after another client has changed most of them.
func TestRelistAfterManyChanges(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	mine, requests := cachingClient(w, "a")
	other, _ := cachingClient(w, "b")
	const files = 100
	for i := range files {
		w.Create(fmt.Sprint(i))
	}
	look := func() {
		t.Helper()
		d, err := mine.OpenDir(ctx, fs.RootIno)
		if err == nil {
			err = d.Read(ctx, 0, func(p *client.Place) bool {
				_, err := mine.Lookup(ctx, fs.RootIno, p.Name)
				return err == nil
			})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	look()
	for i := range files {
		a, err := other.Lookup(ctx, fs.RootIno, fmt.Sprint(i))
		if err == nil {
			_, err = other.SetAttr(ctx, testcluster.Root, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: 0o600})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	requests.Store(0)
	look()
	if n := requests.Load(); n > 5 {
		t.Errorf("after each file changed, looking up all of them took %d requests", n)
	}
}

// TestReadAheadIsCoherent checks that a reader gets the last acknowledged content, whatever was
// read ahead or cached from its own writes.
func TestReadAheadIsCoherent(t *testing.T) {
	testkit.Slow(t)
	w := testcluster.New(t)
	r := testkit.Rand(t)
	ctx := t.Context()
	mine, _ := remoteClient(w, "a", 10*time.Millisecond)
	other, _ := cachingClient(w, "b")
	const files = 30
	var want [files][]byte
	var inos [files]fs.Ino
	write := func(c *client.Client, i int) {
		t.Helper()
		// some are inline, and some are not
		want[i] = bytes.Repeat([]byte{byte(r.Uint32())}, 1+r.IntN(20<<10))
		if err := c.WriteFile(ctx, testcluster.Root, fmt.Sprintf("/%02d", i), want[i], 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for i := range files {
		write(other, i)
		a, err := other.Lookup(ctx, fs.RootIno, fmt.Sprintf("%02d", i))
		if err != nil {
			t.Fatal(err)
		}
		inos[i] = a.Ino
	}
	for until := time.Now().Add(3 * time.Second); time.Now().Before(until); {
		d, err := mine.OpenDir(ctx, fs.RootIno)
		if err == nil {
			err = d.Read(ctx, 0, func(*client.Place) bool { return true })
		}
		if err != nil {
			t.Fatal(err)
		}
		for i := r.IntN(files); i < files; i++ {
			switch r.IntN(6) {
			case 0:
				write(other, r.IntN(files))
			case 1:
				write(mine, r.IntN(files))
			}
			if got, err := mine.ReadFile(ctx, inos[i], 1<<20); err != nil || !bytes.Equal(got, want[i]) {
				t.Fatalf("file %d has %d bytes, %.3x… (%v), and should have %d, %.3x…", i, len(got), got, err,
					len(want[i]), want[i])
			}
		}
	}
}

// TestLargeListing checks that looking up thousands of listed entries takes only a few requests,
// and that a second pass is served from the cache.
func TestLargeListing(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	mine, requests := cachingClient(w, "a")
	const files = 5000
	for i := 0; i < files; {
		tx := &fs.Tx{}
		for range 500 {
			ino, _, err := w.Meta.Alloc(ctx)
			if err != nil {
				t.Fatal(err)
			}
			tx.Ops = append(tx.Ops, &fs.Create{Ino: ino, Parent: fs.RootIno, Name: fmt.Sprint(i),
				Mode: fs.ModeRegular | 0o644})
			i++
		}
		if _, err := w.Meta.Propose(ctx, tx, fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	requests.Store(0)
	for _, most := range []int64{6, 2} { // allow for requests made before a lease arrives
		d, err := mine.OpenDir(ctx, fs.RootIno)
		if err != nil {
			t.Fatal(err)
		}
		seen := 0
		err = d.Read(ctx, 0, func(p *client.Place) bool {
			if a, err := mine.Lookup(ctx, fs.RootIno, p.Name); err != nil || a.Ino != p.Ino {
				t.Errorf("%s is %+v (%v), listed as %d", p.Name, a, err, p.Ino)
			}
			seen++
			return !t.Failed()
		})
		if n := requests.Swap(0); err != nil || seen < files || n > most {
			t.Errorf("looking up %d files took %d requests, want at most %d; %v", seen, n, most, err)
		}
	}
}
