package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/bench/sqliteload"
	"github.com/wakefs/wakefs/fs/testkit"
)

// content returns the content of a writer's file i, derived from i.
func content(i int) []byte {
	sizes := []int{0, 10, 4096, 16 << 10, 16<<10 + 1, 300_000, 5 << 20}
	b := make([]byte, sizes[i%len(sizes)])
	r := rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, i)))
	_, _ = r.Read(b) // never fails
	return b
}

// TestKillWhileWriting checks that after kill -9 every file whose close returned is intact, and the
// rest of the tree is consistent.
func TestKillWhileWriting(t *testing.T) {
	detectRaces(t)
	rng := testkit.Rand(t)
	n := startNode(t)
	closed := make(map[string]int)
	next := 0
	for range 3 {
		var mu sync.Mutex
		var wg sync.WaitGroup
		stop, before := make(chan struct{}), len(closed)
		for w := range 4 {
			dir := fmt.Sprintf("w%d", w)
			if err := os.MkdirAll(n.path(dir), 0o755); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
					}
					mu.Lock()
					i := next
					next++
					mu.Unlock()
					name := filepath.Join(dir, strconv.Itoa(i))
					if os.WriteFile(n.path(name), content(i), 0o644) != nil {
						return // the node is gone
					}
					mu.Lock()
					closed[name] = i
					mu.Unlock()
				}
			})
		}
		testkit.Until(t, "files are written", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(closed) >= before+10
		})
		time.Sleep(time.Duration(rng.IntN(700)) * time.Millisecond) // write until the kill
		n.kill()
		close(stop)
		wg.Wait()
		n.start()
		for name, i := range closed {
			b, err := os.ReadFile(n.path(name))
			if err != nil || string(b) != string(content(i)) {
				t.Fatalf("%s was closed and is not whole: %d bytes of %d, %v", name, len(b), len(content(i)), err)
			}
		}
		if out := n.ok("fsck"); !strings.Contains(out, "clean") {
			t.Errorf("fsck: %s", out)
		}
	}
	t.Logf("%d files closed before the kills, all whole", len(closed))
	n.stop()
}

// TestSyncedWrites: what a write with O_SYNC, O_DSYNC or RWF_DSYNC has returned is there after kill
// -9, though the file was never closed.
func TestSyncedWrites(t *testing.T) {
	n := startNode(t)
	const rwfDsync = 2
	cases := []struct {
		name        string
		open, write int
	}{{"O_SYNC", unix.O_SYNC, 0}, {"O_DSYNC", unix.O_DSYNC, 0}, {"RWF_DSYNC", 0, rwfDsync}}
	for _, c := range cases {
		fd, err := unix.Open(n.path(c.name), unix.O_CREAT|unix.O_WRONLY|unix.O_CLOEXEC|c.open, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd)
		for i := range 10 {
			if _, err := unix.Pwritev2(fd, [][]byte{[]byte(c.name), []byte{'0' + byte(i)}}, int64(i*(len(c.name)+1)),
				c.write); err != nil {
				t.Fatal(err)
			}
		}
	}
	n.kill()
	n.start()
	for _, c := range cases {
		b, err := os.ReadFile(n.path(c.name))
		if err != nil || len(b) != 10*(len(c.name)+1) || !strings.HasSuffix(string(b), c.name+"9") {
			t.Errorf("%s: %q, %v", c.name, b, err)
		}
	}
	n.stop()
}

// TestSQLite: eight processes insert into one database while the node is killed; every
// acknowledged row is there.
func TestSQLite(t *testing.T) {
	n := startNode(t)
	db, acks := n.path("test.db"), filepath.Join(n.dir, "acks")
	if err := os.Mkdir(acks, 0o755); err != nil {
		t.Fatal(err)
	}
	acked := func() (bytes int64) {
		files, _ := os.ReadDir(acks)
		for _, f := range files {
			if info, err := f.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return bytes
	}
	for range 2 {
		before := acked()
		ctx, cancel := context.WithCancel(t.Context())
		load, err := sqliteload.Start(ctx, sqliteload.Options{DB: db, AckDir: acks, Processes: 8})
		if err != nil {
			t.Fatal(err)
		}
		testkit.Until(t, "rows are acknowledged", func() bool { return acked() > before })
		time.Sleep(2 * time.Second) // insert until the kill
		n.kill()
		cancel()
		_ = load.Stop() // the writers end with the errors of a dead mount
		n.start()
		sum, err := sqliteload.Verify(t.Context(), db, acks)
		if err != nil {
			t.Fatal(err)
		}
		if sum.Acked == 0 {
			t.Error("no row was inserted")
		}
		t.Logf("%d rows acknowledged, %d in the database", sum.Acked, sum.Rows)
	}
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Errorf("fsck: %s", out)
	}
	n.stop()
}
