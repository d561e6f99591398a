package wake_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestResultsOfPrivateFiles checks that a user who cannot read a file cannot read results derived
// from it.
func TestResultsOfPrivateFiles(t *testing.T) {
	for _, tt := range []struct{ mode, want fs.FileMode }{{0o600, 0o600}, {0o640, 0o640}, {0o444, 0o644}, {0o755, 0o644}} {
		w := waketest.New(t, map[string]string{"/f.csv": "a,b\n1,2\n", "/old.json": "x"})
		if err := errors.Join(w.Chown("/f.csv", 7, 8), w.Chmod("/f.csv", tt.mode)); err != nil {
			t.Fatal(err)
		}
		for _, result := range []string{"/new.json", "/old.json"} {
			if _, err := w.CSVToJSON("/f.csv", result); err != nil {
				t.Fatal(err)
			}
			info, err := w.Stat(result)
			if mode := info.Mode().Perm(); err != nil || mode != tt.want || info.UID() != 7 || info.GID() != 8 {
				t.Errorf("%s of a file with mode %o: %o of %d, %d; %v", result, tt.mode, mode, info.UID(), info.GID(), err)
			}
		}
	}
}

// TestSeveralSources checks that a result is readable only by users who can read all its sources.
func TestSeveralSources(t *testing.T) {
	type owned struct {
		uid, gid uint32
		mode     fs.FileMode
	}
	for _, tt := range []struct{ table, source, want owned }{
		{owned{7, 8, 0o644}, owned{7, 8, 0o600}, owned{7, 8, 0o600}},
		{owned{7, 8, 0o644}, owned{9, 9, 0o644}, owned{7, 8, 0o644}},
		{owned{7, 8, 0o600}, owned{7, 8, 0o644}, owned{7, 8, 0o600}},
		{owned{7, 8, 0o664}, owned{7, 8, 0o640}, owned{7, 8, 0o640}},
		{owned{7, 8, 0o664}, owned{7, 9, 0o660}, owned{7, 8, 0o640}}, // the mask of an ACL for group 9
		{owned{7, 8, 0o600}, owned{9, 8, 0o600}, owned{0, 8, 0o600}},
		{owned{}, owned{7, 8, 0o640}, owned{7, 8, 0o640}}, // the table does not exist yet
	} {
		w := waketest.New(t, map[string]string{"/source": "x"})
		set := func(name string, o owned) {
			t.Helper()
			if err := errors.Join(w.Chown(name, o.uid, o.gid), w.Chmod(name, o.mode)); err != nil {
				t.Fatal(err)
			}
		}
		set("/source", tt.source)
		if tt.table != (owned{}) {
			w.Write("/table", "old")
			set("/table", tt.table)
		}
		if err := w.WriteFileFrom("/table", []byte("new"), "/table", "/source"); err != nil {
			t.Fatal(err)
		}
		info, err := w.Stat("/table")
		if got := (owned{info.UID(), info.GID(), info.Mode().Perm()}); err != nil || got != tt.want ||
			w.Read("/table") != "new" {
			t.Errorf("%+v with %+v is %+v, want %+v; %v", tt.table, tt.source, got, tt.want, err)
		}
	}
}

func TestNoSource(t *testing.T) {
	w := waketest.New(t, nil)
	for _, from := range [][]string{nil, {"/table"}, {"/gone"}, {"/table", "/gone"}} {
		if err := w.WriteFileFrom("/table", nil, from...); err == nil || w.Exists("/table") {
			t.Errorf("made of %q: %v", from, err)
		}
	}
	if err := w.WriteFileFrom("/table", nil, "/gone"); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}
