package usage

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/wake"
)

// flaky loses some requests, and the responses to others.
type flaky struct {
	fs.Meta
	rng *rand.Rand // nil: it loses nothing
}

func (f *flaky) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if f.rng != nil && f.rng.IntN(4) == 0 {
		return fs.Result{}, fs.KindUnavailable
	}
	res, err := f.Meta.Propose(ctx, tx, wait)
	if f.rng != nil && f.rng.IntN(4) == 0 {
		err = []error{fs.KindUnavailable, fs.KindConflict}[f.rng.IntN(2)]
	}
	return res, err
}

type site struct {
	t    *testing.T
	meta *flaky
	now  time.Time
}

// newSite returns a file system with the folders /t/0 to /t/N.
func newSite(t *testing.T, folders int) *site {
	n, err := meta.Memory(meta.Options{})
	must(t, err)
	t.Cleanup(func() { _ = n.Close() })
	session, err := n.OpenSession(t.Context(), "test")
	must(t, err)

	res, err := session.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Alloc{Inos: uint32(folders + 1)}}}, fs.Committed)
	must(t, err)
	top := fs.Ino(res.Ops[0].ID)
	ops := []fs.Op{&fs.Create{Parent: fs.RootIno, Name: "t", Ino: top, Mode: fs.ModeDir}}
	for i := range folders {
		ops = append(ops, &fs.Create{Parent: top, Name: fmt.Sprint(i), Ino: top + 1 + fs.Ino(i), Mode: fs.ModeDir})
	}
	_, err = session.Propose(t.Context(), &fs.Tx{Ops: ops}, fs.Committed)
	must(t, err)
	return &site{t: t, meta: &flaky{Meta: session}, now: time.Unix(1_800_000_000, 0)}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node returns a node's meter, which has read the folders.
func (s *site) node(id uint64) *writer {
	w := &writer{Meter: new(Meter), meta: s.meta, clock: func() int64 { return s.now.UnixNano() }, id: id}
	must(s.t, w.flush(s.t.Context()))
	return w
}

func (s *site) want(folders ...string) {
	must(s.t, new(Meter).Want(s.t.Context(), s.meta, s.now.UnixNano(), folders))
}

func (s *site) requests(root string, at time.Time) map[string]int64 {
	list, err := OfHour(s.t.Context(), s.meta, root, at)
	must(s.t, err)
	byFolder := make(map[string]int64)
	for _, u := range list {
		byFolder[u.Folder] += u.Requests
	}
	return byFolder
}

var request = wake.Usage{Service: wake.ServiceS3, Requests: 1}

func TestNothingIsCountedTwice(t *testing.T) {
	s := newSite(t, 5)
	s.want("/t")
	nodes, want := []*writer{s.node(1), s.node(2), s.node(3)}, make(map[string]int64)

	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	s.meta.rng = rng
	for range 1000 {
		w, folder := nodes[rng.IntN(len(nodes))], fmt.Sprint("/t/", rng.IntN(5))
		w.Add(folder+"/some/file", request)
		want[folder]++
		if rng.IntN(5) == 0 {
			_ = w.flush(t.Context()) // a later one makes up for it
		}
	}

	s.meta.rng = nil
	must(t, errors.Join(nodes[0].flush(t.Context()), nodes[1].flush(t.Context()), nodes[2].flush(t.Context())))
	if got := s.requests("/t", s.now); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestFolders(t *testing.T) {
	s := newSite(t, 2)
	w := s.node(1)
	w.Add("/t/0/unasked", request)
	if w.counted != nil {
		t.Error("it counts although no function asks")
	}

	s.want("/", "/t")
	must(t, w.flush(t.Context()))
	for _, at := range []string{"/t/0/a", "/t/0", "/t/1/a/b", "/t/file", "/t/made/up", "/elsewhere/a", ""} {
		w.Add(at, request)
	}
	must(t, w.flush(t.Context()))

	if got := fmt.Sprint(s.requests("/t", s.now), s.requests("/", s.now)); got != "map[/t:3 /t/0:2 /t/1:1] map[/:2 /t:5]" {
		t.Error(got)
	}
}

func TestTotalsAreBounded(t *testing.T) {
	const folders = 30_000
	s := newSite(t, folders)
	s.want("/t")
	w, first := s.node(1), s.now
	for i := range folders {
		w.Add(fmt.Sprint("/t/", i), request)
	}
	must(t, w.flush(t.Context()))

	all := int64(0)
	for _, n := range s.requests("/t", first) {
		all += n
	}
	note, err := s.meta.Note(t.Context(), slot{hourOf(first.UnixNano()), 0}.note())
	if all != folders || len(note) > maxNote || err != nil {
		t.Errorf("%d requests, and a note of %d bytes: %v", all, len(note), err)
	}

	for _, hours := range []int{keptHours, keptHours + 1} {
		s.now = first.Add(time.Duration(hours) * time.Hour)
		must(t, w.flush(t.Context()))
		if kept := len(s.requests("/t", first)) > 0; kept != (hours == keptHours) {
			t.Errorf("after %d hours they are kept: %v", hours, kept)
		}
	}
}
