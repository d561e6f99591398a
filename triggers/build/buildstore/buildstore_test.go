package buildstore

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/build/buildfile"
	"github.com/wakefs/wakefs/triggers/script"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newStore returns a store below a folder that everybody can write, and its clock, which runs
// backwards.
func newStore(t *testing.T) (s *Store, tick func()) {
	var now atomic.Int64
	now.Store(1e18)
	n, err := meta.Memory(meta.Options{Clock: now.Load})
	must(t, err)
	t.Cleanup(func() { _ = n.Close() })
	m, err := n.OpenSession(t.Context(), "test")
	must(t, err)

	c := client.New(client.Options{Meta: m, Stripes: client.NewStripes(m, nil, 1), Clock: now.Load})
	_, err = c.Make(t.Context(), root, &fs.Create{Parent: fs.RootIno, Name: fs.ScriptDir[1:], Mode: fs.ModeDir | 0o1777})
	must(t, err)
	return &Store{Client: c}, func() { now.Add(-1e9) }
}

func write(t *testing.T, s *Store, function string, number int, live *script.Build) *script.Build {
	t.Helper()
	b := &script.Build{Protocol: 1}
	content, err := buildfile.Pack(b, map[string][]byte{"amd64": fmt.Append(nil, number)})
	must(t, err)
	must(t, s.Client.WriteFile(t.Context(), root, "/saved", content, 0o644))
	saved, err := s.Client.Resolve(t.Context(), "/saved", false)
	must(t, err)
	must(t, s.Write(t.Context(), function, b, saved.Ino, fs.Cred{UID: 7, GID: 7}, live))
	return b
}

func TestKeepsTheLiveBuildAndTheNewest(t *testing.T) {
	s, tick := newStore(t)
	other := write(t, s, "other", 0, nil)
	all := []*script.Build{write(t, s, "f", 0, nil)}
	for number := 1; number < Kept+3; number++ {
		tick()
		all = append(all, write(t, s, "f", number, all[0]))
	}

	for number, b := range all {
		_, err := s.Read(t.Context(), "f", b)
		if isOld := number == 1 || number == 2; isOld != errors.Is(err, ErrMissing) || !isOld && err != nil {
			t.Errorf("build %d: %v", number, err)
		}
	}

	must(t, s.Sweep(t.Context(), func(function string) bool { return function == "other" }))
	if _, err := s.Client.Resolve(t.Context(), Dir+"/f", false); fs.KindOf(err) != fs.KindNotFound {
		t.Errorf("the folder of a removed function: %v", err)
	}
	_, err := s.Read(t.Context(), "other", other)
	must(t, err)
}

func TestLeavesAUsersFolderAlone(t *testing.T) {
	s, _ := newStore(t)
	user := &fs.Cred{UID: 7, GID: 7}
	scripts, err := s.Client.Resolve(t.Context(), fs.ScriptDir, false)
	must(t, err)
	hers, err := s.Client.Make(t.Context(), user, &fs.Create{Parent: scripts.Ino, Name: ".builds", Mode: fs.ModeDir | 0o755})
	must(t, err)

	b := write(t, s, "f", 0, nil)
	if entries, err := s.Client.Meta().ReadDir(t.Context(), hers.Ino, "", 1); err != nil || len(entries) > 0 {
		t.Errorf("her folder has %v, %v", entries, err)
	}
	for p, want := range map[string]string{Dir: "0 755", Dir + "/f": "0 755", Dir + "/f/" + b.ID(): "7 400"} {
		a, err := s.Client.Resolve(t.Context(), p, false)
		if got := fmt.Sprintf("%d %o", a.UID, a.Mode&^fs.ModeType); err != nil || got != want {
			t.Errorf("%s has the owner and mode %s, %v", p, got, err)
		}
	}
}
