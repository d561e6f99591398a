package wake_test

import (
	"fmt"
	"io/fs"
	"path"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

var followed = wake.Results{In: "/in", Out: "/out", Of: func(source string) ([]string, error) {
	return []string{"/out/" + path.Base(source)}, nil
}}

func TestFollowRemovesResultsOfGoneSources(t *testing.T) {
	w := waketest.New(t, map[string]string{"/in/kept": "", "/out/kept": "", "/out/gone": "", "/out/moved": "", "/out/other": ""})
	for _, e := range []wake.Event{
		{Type: wake.Remove, Path: "/in/kept"}, // another file has its name
		{Type: wake.Remove, Path: "/in/gone"},
		{Type: wake.Rename, OldPath: "/in/moved", Path: "/elsewhere/moved"},
		{Type: wake.Rename, OldPath: "/input/other", Path: "/in/other"},
	} {
		if err := w.Follow(e, followed); err != nil {
			t.Fatal(err)
		}
	}

	if left, err := w.Glob("/out/*"); err != nil || fmt.Sprint(left) != "[/out/kept /out/other]" {
		t.Errorf("left are %v; %v", left, err)
	}
}

func TestFollowRemovesResultsThatMoveWithoutTheirSource(t *testing.T) {
	marked := wake.Results{In: "/in", Out: "/in", Mark: "user.source", Of: func(source string) ([]string, error) {
		return []string{source + ".txt", path.Join(path.Dir(source), "small", path.Base(source))}, nil
	}}
	for _, tt := range []struct {
		file, mark string
		stays      bool
	}{
		{"/in/new/gone.txt", "gone", false},
		{"/in/new/small/gone", "gone", false},
		{"/in/small/gone", "gone", false},
		{"/in/new/small/kept", "kept", true},
		{"/in/new/small/mine", "", true},
		{"/in/new/small/renamed", "gone", true},
		{"/in/new/small/gone", "../new/gone", true},
		{"/elsewhere/small/gone", "gone", true},
	} {
		w := waketest.New(t, map[string]string{"/in/new/kept": "", tt.file: ""})
		if tt.mark != "" {
			if err := w.SetXattr(tt.file, marked.Mark, []byte(tt.mark)); err != nil {
				t.Fatal(err)
			}
		}

		err := w.Follow(wake.Event{Type: wake.Rename, OldPath: "/in/old/file", Path: tt.file}, marked)
		if err != nil || w.Exists(tt.file) != tt.stays {
			t.Errorf("%+v: %v, with %v", tt, err, w.Files())
		}
	}
}

func TestFollowClosesLargeFolderInSteps(t *testing.T) {
	const count = 1200
	files := make(map[string]string)
	for i := range count {
		files[fmt.Sprintf("/in/team/%d/%d/f%d", i%3, i%7, i)] = ""
		files[fmt.Sprint("/out/f", i)] = ""
	}
	w := waketest.New(t, files)
	if err := w.Chmod("/in/team", 0o700); err != nil {
		t.Fatal(err)
	}

	for calls := 0; calls == w.Host.Steps; calls++ {
		if err := w.Follow(wake.Event{Type: wake.Attrib, Path: "/in/team"}, followed); err != nil || calls > 10 {
			t.Fatalf("step %d: %v", calls, err)
		}
	}

	results, err := w.ReadDir("/out")
	if err != nil || len(results) != count || w.Host.Steps != 2 {
		t.Fatalf("%d names are in /out after %d further steps; %v", len(results), w.Host.Steps, err)
	}
	for _, r := range results {
		if r.Mode()&fs.ModePerm != 0o600 {
			t.Fatalf("%s has the mode %v", r.Name(), r.Mode())
		}
	}
}
