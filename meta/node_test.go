package meta

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// testLogger is silent unless WAKEFS_LOG is set.
func testLogger() *slog.Logger {
	if os.Getenv("WAKEFS_LOG") == "" {
		return nil
	}
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func openTest(t testing.TB, dir string, adjust func(o *Options)) *Node {
	t.Helper()
	o := Options{Dir: dir, Logger: testLogger()}
	if adjust != nil {
		adjust(&o)
	}
	n, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	if err := n.WaitLeader(ctx); err != nil {
		t.Fatal(err)
	}
	return n
}

func openSession(t testing.TB, s fs.MetaService, name string) fs.Meta {
	t.Helper()
	m, err := s.OpenSession(context.Background(), name)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func createTx(t testing.TB, m fs.Meta, dir fs.Ino, name string) *fs.Tx {
	t.Helper()
	ino, _, err := m.Alloc(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return &fs.Tx{Ops: []fs.Op{&fs.Create{Parent: dir, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}}}
}

func TestOpenCloseOpen(t *testing.T) {
	dir := t.TempDir()
	n := openTest(t, dir, nil)
	m := openSession(t, n, "test")
	res, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, "a"), fs.Committed)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = openTest(t, dir, nil)
	defer n.Close()
	m = openSession(t, n, "test")
	a, err := m.Lookup(t.Context(), fs.RootIno, "a")
	if err != nil || a.Ino != res.Ops[0].Attr.Ino {
		t.Fatalf("%v %v", a, err)
	}
}

func benchCommitted(b *testing.B, workers int, wait fs.Wait) {
	n := openTest(b, b.TempDir(), nil)
	defer n.Close()
	m := openSession(b, n, "bench")
	var next atomic.Int64
	b.ReportAllocs()
	b.ResetTimer()
	start := time.Now()
	var wg sync.WaitGroup
	for w := range workers {
		wg.Go(func() {
			for {
				i := next.Add(1)
				if i > int64(b.N) {
					return
				}
				if _, err := m.Propose(context.Background(), createTx(b, m, fs.RootIno, fmt.Sprintf("w%d-%d", w, i)),
					wait); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if err := m.Sync(context.Background()); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(b.N)/time.Since(start).Seconds(), "tx/s")
}

func BenchmarkCommitted1(b *testing.B)  { benchCommitted(b, 1, fs.Committed) }
func BenchmarkCommitted8(b *testing.B)  { benchCommitted(b, 8, fs.Committed) }
func BenchmarkCommitted64(b *testing.B) { benchCommitted(b, 64, fs.Committed) }
func BenchmarkAccepted(b *testing.B)    { benchCommitted(b, 1, fs.Accepted) }

// BenchmarkSmallFile does the metadata operations of a small file: a failed lookup, a create and a
// commit with inline data.
func BenchmarkSmallFile(b *testing.B) {
	n := openTest(b, b.TempDir(), nil)
	defer n.Close()
	m := openSession(b, n, "bench")
	ctx := context.Background()
	data := make([]byte, 4096)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		name := fmt.Sprint("file-", i)
		if _, err := m.Lookup(ctx, fs.RootIno, name); fs.KindOf(err) != fs.KindNotFound {
			b.Fatal(err)
		}
		tx := createTx(b, m, fs.RootIno, name)
		if _, err := m.Propose(ctx, tx, fs.Accepted); err != nil {
			b.Fatal(err)
		}
		ino := tx.Ops[0].(*fs.Create).Ino
		commit := &fs.Commit{Ino: ino, Mtime: 1, Close: true, Extents: []fs.Extent{{Len: int64(len(data)), Inline: data}}}
		if _, err := m.Propose(ctx, &fs.Tx{Ops: []fs.Op{commit}}, fs.Committed); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkLookup(b *testing.B) {
	n := openTest(b, b.TempDir(), nil)
	defer n.Close()
	m := openSession(b, n, "bench")
	for i := range 1000 {
		if _, err := m.Propose(context.Background(), createTx(b, m, fs.RootIno, fmt.Sprint(i)), fs.Accepted); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportAllocs()
	b.ResetTimer()
	for i := range b.N {
		if _, err := m.Lookup(context.Background(), fs.RootIno, fmt.Sprint(i%1000)); err != nil {
			b.Fatal(err)
		}
	}
}

func until(t testing.TB, what string, f func() bool) {
	t.Helper()
	testkit.Until(t, what, f)
}

func mustCreate(t *testing.T, s fs.Meta, name string, wait fs.Wait) {
	t.Helper()
	if _, err := s.Propose(t.Context(), createTx(t, s, fs.RootIno, name), wait); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func names(t *testing.T, s fs.Meta) []string {
	t.Helper()
	var out []string
	until(t, "a listing", func() bool {
		list, err := s.ReadDir(t.Context(), fs.RootIno, "", 1<<20)
		out = out[:0]
		for _, d := range list {
			out = append(out, d.Name)
		}
		return err == nil
	})
	slices.Sort(out)
	return out
}
