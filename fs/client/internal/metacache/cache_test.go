package metacache_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// TestDirectoryIsCoherent runs random namespace operations on two clients. As soon as a change is
// acknowledged, both must agree with the metadata service.
func TestDirectoryIsCoherent(t *testing.T) {
	testkit.Slow(t)
	w := testcluster.New(t)
	seed := testkit.Rand(t)
	ctx := t.Context()
	const names = 7
	mine, _ := cachingClient(w, "a")
	other, _ := cachingClient(w, "b")
	dir, err := mine.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "dir", Mode: fs.ModeDir | 0o755})
	if err != nil {
		t.Fatal(err)
	}
	edit := func(c *client.Client, r *rand.Rand, name string) {
		var err error
		switch r.IntN(8) {
		case 0:
			_, err = c.Make(ctx, testcluster.Root, &fs.Create{Parent: dir.Ino, Name: name, Mode: fs.ModeRegular | 0o644})
		case 1:
			_, err = c.Make(ctx, testcluster.Root, &fs.Create{Parent: dir.Ino, Name: name + "d", Mode: fs.ModeDir | 0o755})
		case 2:
			_, err = c.Unlink(ctx, testcluster.Root, dir.Ino, name, false)
		case 3:
			_, err = c.Unlink(ctx, testcluster.Root, dir.Ino, name+"d", true)
		case 4:
			_, err = c.Rename(ctx, testcluster.Root,
				&fs.Rename{Parent: dir.Ino, Name: name, NewParent: dir.Ino, NewName: fmt.Sprint(r.IntN(names))})
		case 5:
			var a fs.Attr
			if a, err = c.Lookup(ctx, dir.Ino, name); err == nil {
				_, err = c.Link(ctx, testcluster.Root, a.Ino, dir.Ino, fmt.Sprint(r.IntN(names)))
			}
		case 6:
			var a fs.Attr
			if a, err = c.Lookup(ctx, dir.Ino, name); err == nil {
				op := &fs.SetXattr{Ino: a.Ino, Name: "user.x", Value: []byte(name)}
				if a.HasXattr {
					op.Flags = fs.XattrRemove
				}
				err = c.SetXattr(ctx, testcluster.Root, op)
			}
		case 7:
			var a fs.Attr
			if a, err = c.Lookup(ctx, dir.Ino, name); err == nil {
				_, err = c.SetAttr(ctx, testcluster.Root,
					&fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: uint32(r.IntN(0o777))})
			}
		}
		if c := fs.KindOf(err); err != nil && c != fs.KindExists && c != fs.KindNotFound && c != fs.KindNoAttr {
			t.Error(err)
		}
	}
	check := func(when string) {
		t.Helper()
		want, err := w.Meta.GetAttr(ctx, dir.Ino)
		if err != nil {
			t.Fatal(err)
		}
		for name, c := range map[string]*client.Client{"client a": mine, "client b": other} {
			if got, err := c.GetAttr(ctx, dir.Ino); err != nil || got != want {
				t.Fatalf("%s: %s has %+v (%v), the metadata %+v", when, name, got, err, want)
			}
			listed, err := w.Meta.Names(ctx, dir.Ino, "", 100)
			if got, other := c.Meta().Names(ctx, dir.Ino, "", 100); err != nil || other != nil ||
				!slices.Equal(got, listed) {
				t.Fatalf("%s: %s lists %+v (%v), the metadata %+v (%v)", when, name, got, other, listed, err)
			}
			for i := range 2 * names {
				entry := fmt.Sprint(i / 2)
				if i%2 > 0 {
					entry += "d"
				}
				want, missing := w.Meta.Lookup(ctx, dir.Ino, entry)
				if got, err := c.Lookup(ctx, dir.Ino, entry); got != want || fs.KindOf(err) != fs.KindOf(missing) {
					t.Fatalf("%s: %s has %s as %+v (%v), the metadata as %+v (%v)", when, name, entry, got, err,
						want, missing)
				}
				if missing != nil {
					continue
				}
				attrs, err := w.Meta.ListXattr(ctx, want.Ino)
				if got, other := c.Meta().ListXattr(ctx, want.Ino); err != nil || other != nil ||
					!slices.Equal(got, attrs) {
					t.Fatalf("%s: %s has %s with %q (%v), the metadata with %q (%v)", when, name, entry, got, other,
						attrs, err)
				}
			}
		}
	}
	until := time.Now().Add(2 * time.Second)
	for i := 0; time.Now().Before(until) && !t.Failed(); i++ {
		if seed.IntN(100) == 0 {
			if dir, err = mine.Make(ctx, testcluster.Root,
				&fs.Create{Parent: fs.RootIno, Name: fmt.Sprint("dir", i), Mode: fs.ModeDir | 0o755}); err != nil {
				t.Fatal(err)
			}
		}
		edit(mine, seed, fmt.Sprint(i%names))
		check("after one edit")
		if seed.IntN(8) == 0 {
			edit(other, seed, fmt.Sprint(i%names))
			check("after the other client's edit")
		}
		if seed.IntN(8) == 0 {
			var wg sync.WaitGroup
			for c := range 4 {
				r := rand.New(rand.NewPCG(seed.Uint64(), 0))
				wg.Go(func() { edit([]*client.Client{mine, other}[c%2], r, fmt.Sprint(c)) })
			}
			wg.Wait()
			check("after concurrent edits")
		}
	}
}

// TestEntriesOutliveLeases checks that a client does not fetch an entry twice, even after its lease
// has expired, and that it needs no lookups for new names in a directory it created. It must still
// see changes by others.
func TestEntriesOutliveLeases(t *testing.T) {
	testkit.Slow(t)
	w := testcluster.New(t)
	ctx := t.Context()
	mine, requests := cachingClient(w, "a")
	other, _ := cachingClient(w, "b")
	dir, err := mine.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "dir", Mode: fs.ModeDir | 0o755})
	if err != nil {
		t.Fatal(err)
	}
	const files = 50
	find := func(want error) {
		t.Helper()
		for i := range files {
			if _, err := mine.Lookup(ctx, dir.Ino, fmt.Sprint(i)); fs.KindOf(err) != fs.KindOf(want) {
				t.Fatal(i, err)
			}
		}
	}
	atMost := func(what string, most int64) {
		t.Helper()
		if n := requests.Swap(0); n > most {
			t.Errorf("%s: %d requests, want at most %d", what, n, most)
		}
	}
	if _, err := mine.Lookup(ctx, fs.RootIno, "dir"); err != nil {
		t.Fatal(err)
	}
	requests.Store(0)
	for i := range files {
		if _, err := mine.Lookup(ctx, dir.Ino, fmt.Sprint(i)); fs.KindOf(err) != fs.KindNotFound {
			t.Fatal(err)
		}
		if _, err := mine.Make(ctx, testcluster.Root,
			&fs.Create{Parent: dir.Ino, Name: fmt.Sprint(i), Mode: fs.ModeRegular | 0o644}); err != nil {
			t.Fatal(err)
		}
	}
	atMost("new names in a directory made here", files/10)
	find(nil)
	atMost("the first lookup of each", files)
	for i := range files {
		for _, way := range [][2]string{{fmt.Sprint(i), "new"}, {"new", fmt.Sprint(i)}} {
			if _, err := mine.Rename(ctx, testcluster.Root,
				&fs.Rename{Parent: dir.Ino, Name: way[0], NewParent: dir.Ino, NewName: way[1]}); err != nil {
				t.Fatal(err)
			}
			if _, err := mine.Lookup(ctx, dir.Ino, way[0]); fs.KindOf(err) != fs.KindNotFound {
				t.Fatal(err)
			}
			if _, err := mine.Lookup(ctx, dir.Ino, way[1]); err != nil {
				t.Fatal(err)
			}
		}
	}
	atMost("names after a move", files/10)
	for range 2 {
		if err := fs.Sleep(ctx, fs.LeaseExpiry+fs.LeaseTTL); err != nil { // the lease expires
			t.Fatal(err)
		}
		w.Eventually("the first requests after a pause renew the lease", func() error {
			requests.Store(0)
			find(nil)
			if n := requests.Load(); n > 0 {
				return fmt.Errorf("%d requests", n)
			}
			return nil
		})
	}
	for i := range files {
		if _, err := other.Unlink(ctx, testcluster.Root, dir.Ino, fmt.Sprint(i), false); err != nil {
			t.Fatal(err)
		}
	}
	find(fs.KindNotFound)
}

// TestListingPrefetchesAttrs checks that looking up every entry of a listed directory takes no
// request per file.
func TestListingPrefetchesAttrs(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	mine, requests := cachingClient(w, "a")
	for i := range 100 {
		w.Create(fmt.Sprint(i))
	}
	requests.Store(0)
	for _, round := range []struct {
		what string
		most int64
	}{{"the first listing", 2}, {"the second listing", 0}} {
		d, err := mine.OpenDir(ctx, fs.RootIno)
		if err != nil {
			t.Fatal(err)
		}
		files := 0
		err = d.Read(ctx, 0, func(p *client.Place) bool {
			a, err := mine.Lookup(ctx, fs.RootIno, p.Name)
			if err != nil || a.Ino != p.Ino {
				t.Fatalf("%s is %+v (%v), listed as %d", p.Name, a, err, p.Ino)
			}
			if _, err := mine.Meta().GetXattr(ctx, a.Ino, "security.capability"); fs.KindOf(err) != fs.KindNoAttr {
				t.Fatal(err)
			}
			files++
			return true
		})
		if n := requests.Swap(0); err != nil || files < 100 || n > round.most {
			t.Errorf("%s of %d files took %d requests, want at most %d; %v", round.what, files, n, round.most, err)
		}
	}
}

// TestBusyListingSkipsAttrs checks that a large directory is listed without attributes while others
// add to it, because the attributes would have to be read repeatedly.
func TestBusyListingSkipsAttrs(t *testing.T) {
	w := testcluster.New(t)
	mine, requests := remoteClient(w, "a", 0)
	const files = 10_000
	for i := 0; i < files; i += 1000 {
		tx := &fs.Tx{}
		for j := range 1000 {
			ino, _, err := w.Meta.Alloc(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			tx.Ops = append(tx.Ops, &fs.Create{Ino: ino, Parent: fs.RootIno, Name: fmt.Sprintf("%05d", i+j),
				Mode: fs.ModeRegular | 0o644})
		}
		if _, err := w.Meta.Propose(t.Context(), tx, fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	steps := 0
	requests.listing = func() {
		steps++
		w.Create(fmt.Sprint("new", steps))
	}
	for range 2 {
		d, err := mine.OpenDir(t.Context(), fs.RootIno)
		if err != nil {
			t.Fatal(err)
		}
		seen := map[string]bool{}
		if err := d.Read(t.Context(), 0, func(p *client.Place) bool { seen[p.Name] = true; return true }); err != nil {
			t.Fatal(err)
		}
		if len(seen) < files || !seen["00000"] || !seen["09999"] {
			t.Errorf("%d files were listed, want %d and more", len(seen), files)
		}
	}
	if steps != 2 {
		t.Errorf("attributes were requested %d times, want once for each listing", steps)
	}
}

// TestAttributesAreNoOlderThanARead reads a change whose invalidation is held up. tail -f would
// take the old size for a truncation.
func TestAttributesAreNoOlderThanARead(t *testing.T) {
	w := testcluster.New(t)
	ctx := t.Context()
	c, session := remoteClient(w, "a", 0)
	a, err := c.Make(ctx, testcluster.Root, &fs.Create{Parent: fs.RootIno, Name: "f", Mode: fs.ModeRegular | 0o644})
	if err == nil {
		_, err = c.GetAttr(ctx, a.Ino)
	}
	if err != nil {
		t.Fatal(err)
	}
	var change sync.WaitGroup
	defer change.Wait()
	session.recalls.Lock()
	defer session.recalls.Unlock()
	change.Go(func() {
		tx := &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: a.Ino, Set: fs.SetSize, Size: 1}}}
		if _, err := w.Meta.Propose(ctx, tx, fs.Committed); err != nil {
			t.Error(err)
		}
	})
	w.Eventually("a read sees the change", func() error {
		if n, err := c.ReadCommitted(ctx, a.Ino, make([]byte, 1)); n == 0 {
			return fmt.Errorf("not yet: %v", err)
		}
		return nil
	})
	if a, err := c.GetAttr(ctx, a.Ino); a.Size != 1 {
		t.Errorf("the size is %d: %v", a.Size, err)
	}
}

// cachingClient starts a client with an active cache. It also returns the count of the client's
// requests for dentries, attributes and listings.
func cachingClient(w *testcluster.Cluster, name string) (*client.Client, *atomic.Int64) {
	c, counted := remoteClient(w, name, 0)
	return c, &counted.requests
}

// remoteClient is like cachingClient, with added latency on each request.
func remoteClient(w *testcluster.Cluster, name string, latency time.Duration) (*client.Client, *countingMeta) {
	return startClient(w, name, latency, true)
}

func startClient(w *testcluster.Cluster, name string, latency time.Duration, remote bool) (*client.Client, *countingMeta) {
	s, err := w.Node.OpenSession(w.T.Context(), fs.SessionMount.Name(name))
	if err != nil {
		w.T.Fatal(err)
	}
	counted := &countingMeta{Meta: s, latency: latency}
	c := client.New(client.Options{
		Meta: counted, Stripes: w.Stripes, Clock: func() int64 { return w.Clock.Add(1000) },
		Shared: func() bool { return true }, RemoteLeader: func() bool { return remote },
	})
	var running sync.WaitGroup
	running.Go(func() { c.Run(w.T.Context()) })
	w.T.Cleanup(running.Wait) // the context is canceled before cleanups run
	w.Eventually("the cache is active", func() error {
		if !c.Caching() {
			return fmt.Errorf("not yet")
		}
		return nil
	})
	return c, counted
}

type countingMeta struct {
	fs.Meta
	latency  time.Duration
	requests atomic.Int64
	contents atomic.Int64 // calls of Extents
	entries  atomic.Int64 // returned by Names and ReadDir
	listing  func()       // if set, called before each ReadDir
	recalls  sync.Mutex   // holds up the invalidations
}

func (m *countingMeta) Recalls(ctx context.Context, after uint64) ([]fs.Change, uint64, error) {
	changes, next, err := m.Meta.Recalls(ctx, after)
	m.recalls.Lock()
	defer m.recalls.Unlock()
	return changes, next, err
}

func (m *countingMeta) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	time.Sleep(m.latency)
	m.requests.Add(1)
	return m.Meta.Lookup(ctx, dir, name)
}

func (m *countingMeta) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	time.Sleep(m.latency)
	m.requests.Add(1)
	return m.Meta.GetAttr(ctx, ino)
}

func (m *countingMeta) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	time.Sleep(m.latency)
	m.requests.Add(1)
	return m.Meta.GetXattr(ctx, ino, name)
}

func (m *countingMeta) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	time.Sleep(m.latency)
	m.requests.Add(1)
	list, err := m.Meta.Names(ctx, dir, after, limit)
	m.entries.Add(int64(len(list)))
	return list, err
}

func (m *countingMeta) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	if m.listing != nil {
		m.listing()
	}
	time.Sleep(m.latency)
	m.requests.Add(1)
	list, err := m.Meta.ReadDir(ctx, dir, after, limit)
	m.entries.Add(int64(len(list)))
	return list, err
}

func (m *countingMeta) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	time.Sleep(m.latency)
	m.contents.Add(1)
	return m.Meta.Extents(ctx, ino, off, length)
}

func (m *countingMeta) Lease(ctx context.Context) (uint64, error) {
	time.Sleep(m.latency)
	return m.Meta.Lease(ctx)
}
