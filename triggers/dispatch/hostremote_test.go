package dispatch

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// onFollower returns the cluster as another node reaches it, and the count of that node's requests.
func (c *cluster) onFollower() (*testcluster.Cluster, *atomic.Int64) {
	c.T.Helper()
	net := c.followers().net
	home := wire.NewMetaClient(wire.ClientOptions{Dial: net.DialFrom("b")}, "a")
	c.T.Cleanup(home.Close)
	session, err := home.OpenSession(c.T.Context(), "functions")
	must(c.T, err)

	requests := new(atomic.Int64)
	net.SetFault(func(w wire.Write) wire.Fault {
		if w.From == "b" {
			requests.Add(1)
		}
		return wire.Fault{}
	})
	return &testcluster.Cluster{T: c.T, Meta: session, Stripes: c.Stripes}, requests
}

func TestCallAsksLeaderOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		c.Write("/in/2027/01/scan", "text")
		follower, requests := c.onFollower()
		w, h := follower.WorldOf(fs.Cred{})

		costs := func(want int64, what string, do func()) {
			t.Helper()
			before := requests.Load()
			do()
			if got := requests.Load() - before; got != want {
				t.Errorf("%s took %d requests, want %d", what, got, want)
			}
		}
		looks := func(want error, paths ...string) func() {
			return func() {
				for _, p := range paths {
					if _, err := h.RecentStat(p); !errors.Is(err, want) {
						t.Errorf("%s: %v, want %v", p, err, want)
					}
				}
			}
		}

		costs(1, "a whole path", looks(nil, "/in/2027/01/scan"))
		costs(0, "its parts", looks(nil, "/", "/in", "/in/2027/01/", "/in/2027/01/scan"))
		costs(1, "a missing path", looks(iofs.ErrNotExist, "/out/a/b", "/out/a/b", "/out"))
		costs(2, "reading the file", func() {
			_, err := w.ReadFile("/in/2027/01/scan")
			must(t, err)
		})
	})
}

// Looking up a whole path at once must give the same answers and preconditions as the single steps.
// A further precondition would tell a function of changes that it may not see.
func TestFollowerReadsAsLeaderDoes(t *testing.T) {
	seed := testkit.Seed(t)
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		for _, dir := range []string{"/a", "/a/a", "/a/a/a", "/b", "/b/a"} {
			w.MakeFolder(dir, ada, ada, 0o755)
			w.MakeFile(dir+"/f", ada, ada, 0o644)
		}
		w.MakeFolder("/a/b", bob, bob, 0o700)
		w.MakeFile("/a/b/f", bob, bob, 0o644)
		w.SymlinkOf("/b", "/a/link", 0)
		w.SymlinkOf("../a/a", "/b/link", bob)
	})
	follower, _ := c.onFollower()

	names := []string{"a", "a", "a", "a", "b", "b", "f", "link", "missing", "..", ".", "", fs.PastName}
	for round := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, round))
		paths := make([]string, 4)
		for i := range paths {
			for range 1 + rng.IntN(4) {
				paths[i] += "/" + names[rng.IntN(len(names))]
			}
		}

		read := func(side *testcluster.Cluster) (answers []string, pre []fs.Pre) {
			_, h := side.WorldOf([]fs.Cred{{}, {UID: ada, GID: ada}}[round%2])
			if round%4 >= 2 {
				h.Confine(&script.Spec{Read: []string{"/a/a", "/b"}})
			}
			for _, p := range paths {
				a, err := h.Resolve(p)
				answers = append(answers, fmt.Sprint(p, " ", a, " ", err))
			}

			pre = h.Tx().Pre
			must(t, h.View().Close(t.Context()))
			return answers, pre
		}

		want, wantPre := read(c.Cluster)
		got, gotPre := read(follower)
		if !slices.Equal(got, want) || !slices.Equal(gotPre, wantPre) {
			t.Fatalf("round %d:\n%s\n%v\nwant\n%s\n%v", round, strings.Join(got, "\n"), gotPre, strings.Join(want, "\n"), wantPre)
		}
	}
}

func TestCallThatHasMissedChangeCannotCommit(t *testing.T) {
	changes := map[string]func(w testcluster.World) error{
		"/in/new":     func(w testcluster.World) error { return w.WriteFile("/in/new", nil) },
		"/in/sub/new": func(w testcluster.World) error { return w.WriteFile("/in/sub/new", nil) },
		"/in/grown":   func(w testcluster.World) error { return w.WriteFile("/in/grown", []byte("longer")) },
		"/in/closed":  func(w testcluster.World) error { return w.Chmod("/in/closed", 0o600) },
		"/in/removed": func(w testcluster.World) error { return w.Remove("/in/removed") },
	}

	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		for _, name := range []string{"grown", "closed", "removed"} {
			c.Write("/in/"+name, "x")
		}
		follower, _ := c.onFollower()

		for p, change := range changes {
			_, h := follower.WorldOf(fs.Cred{})
			look := func() string { return fmt.Sprint(h.RecentStat(p)) }

			before := look()
			c.change(change)
			look()
			tx := h.Tx()
			tx.Ops = append(tx.Ops, &fs.SetAttr{Ino: fs.RootIno, Set: fs.SetMode, Mode: 0o700})
			if _, err := follower.Meta.Propose(t.Context(), tx, fs.Committed); fs.KindOf(err) != fs.KindConflict {
				t.Errorf("the commit after a change of %s: %v", p, err)
			}

			time.Sleep(200 * time.Millisecond)
			if look() == before {
				t.Errorf("a call that waits for %s never sees the change", p)
			}
		}
	})
}

// No time passes here, so the call remembers the file as it was.
func TestStatTellsOfWritersAtOnce(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t)
		c.Write("/in/f", "x")
		follower, _ := c.onFollower()
		w, _ := follower.WorldOf(fs.Cred{})

		expect := func(writing bool, size int64) {
			t.Helper()
			info, err := w.Stat("/in/f")
			if err != nil || info.OpenForWriting() != writing || info.Size() != size {
				t.Errorf("%+v, %v; want %d bytes, and a writer: %v", info, err, size, writing)
			}
		}

		expect(false, 1)
		writer := c.Open("/in/f")
		expect(true, 1)
		writer.Add("yz").Close()
		expect(false, 3)
	})
}
