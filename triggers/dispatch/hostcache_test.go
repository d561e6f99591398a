package dispatch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// commitCall commits a call as the runner does.
func (c *cluster) commitCall(h *host.Host) {
	c.T.Helper()
	tx, err := h.Fold(c.T.Context())
	must(c.T, err)
	_, err = c.Meta.Propose(c.T.Context(), tx, fs.Committed)
	must(c.T, err)
}

// randomChange makes one change to some of the paths. Most fail, which is of interest too.
func randomChange(w testcluster.World, rng *rand.Rand, paths []string) string {
	a, b := paths[rng.IntN(len(paths))], paths[rng.IntN(len(paths))]
	mode := []iofs.FileMode{0o700, 0o755, 0o755, 0o600}[rng.IntN(4)]
	changes := []func() error{
		func() error { return w.Mkdir(a) },
		func() error { return w.Mkdir(a) },
		func() error { return w.WriteFile(a, make([]byte, rng.IntN(40_000))) },
		func() error { return w.WriteFileFrom(a, []byte("result"), b) },
		func() error { return w.Remove(a) },
		func() error { return w.Rename(a, b) },
		func() error { return w.Link(a, b) },
		func() error { return w.Chmod(a, mode) },
		func() error { return w.Truncate(a, 7) },
		func() error { return w.SetXattr(a, "user.x", []byte("x")) },
		func() error { _, err := w.Copy(a, b); return err },
	}
	i := rng.IntN(len(changes))
	return fmt.Sprintf("change %d of %s and %s: %v", i, a, b, changes[i]())
}

// TestCallSeesWhatItsTransactionHas compares each path, after each change, with the transaction
// itself, past all that the Host remembers.
func TestCallSeesWhatItsTransactionHas(t *testing.T) {
	testkit.Slow(t)
	paths := strings.Fields("/d/a /d/b /d/old /d/a/a /d/a/b /d/b/a /d/old/a /d/a/a/a")
	seed := testkit.Seed(t)
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		w.MakeFolder("/d", ada, ada, 0o755)
		w.MakeFolder("/d/old", ada, ada, 0o755)
	})
	follower, _ := c.onFollower()

	for round := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, round))
		w, h := []*testcluster.Cluster{c.Cluster, follower}[round/2%2].WorldOf([]fs.Cred{{}, {UID: ada, GID: ada}}[round%2])
		judge := client.New(client.Options{Meta: h.View(), Clock: c.Clock})

		for range 30 {
			change := randomChange(w, rng, paths)
			for _, p := range paths {
				got, gotErr := h.Resolve(p)
				want, wantErr := judge.Resolve(t.Context(), p, true)
				if a, err := h.RecentStat(p); wantErr == nil && (err != nil || !describes(a, &want)) {
					t.Fatalf("round %d, after %s, a program sees %s as\n%+v, %v; want\n%+v", round, change, p, a, err, want)
				}

				if want.IsDir() { // its entries change the rest
					got = fs.Attr{Ino: got.Ino, Mode: got.Mode, UID: got.UID, GID: got.GID, HasXattr: got.HasXattr}
					want = fs.Attr{Ino: want.Ino, Mode: want.Mode, UID: want.UID, GID: want.GID, HasXattr: want.HasXattr}
				}
				if fs.KindOf(gotErr) != fs.KindOf(wantErr) || wantErr == nil && got != want {
					t.Fatalf("round %d, after %s, %s is\n%+v, %v; want\n%+v, %v", round, change, p, got, gotErr, want, wantErr)
				}
			}
		}
		must(t, h.View().Close(t.Context()))
	}
}

func describes(a wake.Attr, want *fs.Attr) bool {
	sameTime := a.ModTime.UnixNano() == want.Mtime
	return sameTime && a.Size == want.Size && a.Nlink == want.Nlink && uint32(a.Mode.Perm()) == want.Mode&0o777
}

// requestCounter counts what transactions ask of the metadata.
type requestCounter struct {
	fs.Meta
	requests int
}

type countedView struct {
	fs.Speculation
	requests *int
}

func (m *requestCounter) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return countedView{m.Meta.Speculate(o), &m.requests}
}

func (v countedView) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	*v.requests++
	return v.Speculation.Lookup(ctx, dir, name)
}

func (v countedView) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	*v.requests++
	return v.Speculation.GetAttr(ctx, ino)
}

func TestNewFilesNeedNoLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Write("/out/old/x", "")

		counter := &requestCounter{Meta: c.Meta}
		c.Meta = counter
		w, _ := c.WorldOf(fs.Cred{})
		must(t, w.MkdirAll("/out/old/new/deep"))

		before := counter.requests
		for i := range 100 {
			name := fmt.Sprint("/out/old/new/deep/", i)
			must(t, errors.Join(w.WriteFile(name, []byte("x")), w.Chmod(name, 0o600)))
		}
		if n := counter.requests - before; n > 10 {
			t.Errorf("100 files took %d lookups", n)
		}
	})
}

// No time passes here, so the call still remembers the folder as it was.
func TestResultFollowsFolderThatClosesDuringCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.AsRoot(func(w testcluster.World, _ *host.Host) {
			w.MakeFolder("/in", ada, ada, 0o755)
			w.MakeFile("/in/f", ada, ada, 0o644)
		})

		w, h := c.WorldOf(fs.Cred{})
		_, err := w.ReadFile("/in/f")
		must(t, errors.Join(err, h.HoldSource("/in/f")))
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.Chmod("/in", 0o700)) })

		if changed, err := h.RenewSource("/in/f"); !changed || err != nil {
			t.Errorf("the source has changed: %v, %v", changed, err)
		}
		h.EndProgram()
		c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, w.Chown("/in", bob, bob)) })

		must(t, w.WriteFileFrom("/out/r", nil, "/in/f"))
		c.commitCall(h)
		if got := c.readersOf("/out/r"); got != "bob" {
			t.Errorf("the result's readers are %q", got)
		}
	})
}

func TestResultsWaitForDisksTogether(t *testing.T) {
	const files, delay = 600, 10 * time.Millisecond
	content := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "%5d", i), 4000) }

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.KeepAlive()
		disk := c.Disks[1].(*chunks.Mem)
		disk.SetDelay(delay)

		began := time.Now()
		w, h := c.WorldOf(fs.Cred{})
		for i := range files {
			must(t, w.WriteFile(fmt.Sprint("/", i), content(i)))
		}
		must(t, errors.Join(w.Remove("/0"), w.Remove(fmt.Sprint("/", files-1))))
		if waits := time.Since(began) / delay; waits > 10 {
			t.Errorf("the call has waited for the disk %d times", waits)
		}
		disk.SetDelay(0)

		// The first are on the disk by now, and the last are not.
		readAll := func(w testcluster.World) {
			t.Helper()
			for i := 1; i < files-1; i++ {
				if got, err := w.ReadFile(fmt.Sprint("/", i)); err != nil || !bytes.Equal(got, content(i)) {
					t.Fatalf("file %d has %d other bytes: %v", i, len(got), err)
				}
			}
		}
		readAll(w)
		c.commitCall(h)

		later, _ := c.WorldOf(fs.Cred{})
		readAll(later)
		if disk.Len() != files-2 {
			t.Errorf("the disk has %d shards", disk.Len())
		}
	})
}

func TestResultThatNoDiskTakesIsNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		disk := c.Disks[1].(*chunks.Mem)
		disk.SetCapacity(50_000)

		w, h := c.WorldOf(fs.Cred{})
		for i := range 5 {
			must(t, w.WriteFile(fmt.Sprint("/", i), make([]byte, 20_000)))
		}
		if _, err := h.Fold(t.Context()); fs.KindOf(err) != fs.KindNoSpace {
			t.Errorf("the error is %v", err)
		}

		h.Abandon(t.Context())
		if disk.Len() != 0 {
			t.Errorf("%d shards are left", disk.Len())
		}
	})
}
