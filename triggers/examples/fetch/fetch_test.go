package fetch

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// A source stands in for rclone and its server.
type source struct {
	*waketest.World
	t      *testing.T
	files  map[string]string
	copied int
}

func newSource(t *testing.T) *source {
	Kind, Folder, Quiet, State = "folder", "/srv/nas", "0s", "/state/fetch"
	Unit, Existing, spare = "file", "fetch", 100
	s := &source{World: waketest.New(t, nil), t: t, files: map[string]string{}}
	s.Host.Run = s.rclone
	return s
}

func (s *source) rclone(cmd *wake.Cmd) int {
	input, _ := io.ReadAll(cmd.Stdin) // it is a string
	names := strings.Fields(string(input))
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(s.files))
	}

	for _, name := range names {
		if cmd.Args[1] == "lsjson" {
			fmt.Fprintf(cmd.Stdout, `{"Path":%q,"Size":%d}`+"\n", name, len(s.files[name]))
			continue
		}
		s.Write(cmd.Args[4]+"/"+name, s.files[name])
		fmt.Fprintf(cmd.Stderr, `{"level":"info","msg":"Copied (new)","object":%q}`+"\n", name)
		s.copied++
	}
	return 0
}

// run takes all steps of one run.
func (s *source) run() {
	for steps := -1; steps != s.Host.Steps; {
		steps = s.Host.Steps
		if err := Handle(s.Context, s.Event(wake.Every, "")); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *source) fill(prefix string, n int) {
	clear(s.files)
	for i := range n {
		s.files[fmt.Sprint(prefix, i)] = "x"
	}
}

func TestEachVersionComesOnce(t *testing.T) {
	s := newSource(t)
	for i, content := range []string{"first", "second"} {
		s.files["sub/a"] = content
		s.run()
		before := s.Files()
		s.run()
		if got := s.Read(Out + "/sub/a"); got != content || s.copied != i+1 || !maps.Equal(before, s.Files()) {
			t.Errorf("it has %q after %d copies, or an unchanged listing has changed a file", got, s.copied)
		}
	}
}

func TestEmptyFirstListingSkipsNothingLater(t *testing.T) {
	s := newSource(t)
	Existing = "skip"
	s.run()
	s.files["a"] = "new"
	s.run()
	if s.copied != 1 {
		t.Errorf("%d copies", s.copied)
	}
}

func TestRunWaitsForWhatIsInItsWay(t *testing.T) {
	for _, obstacle := range []string{"/run/z/last/x", "/run/z"} {
		s := newSource(t)
		Unit = "folder"
		s.Write(Out+obstacle, "here")
		s.files = map[string]string{"run/a": "a", "run/z/last": "z", "then/b": "b"}
		s.run()
		if s.Context.Exists(Out+"/run/a") || s.Read(Out+"/then/b") != "b" || s.Read(Out+obstacle) != "here" {
			t.Errorf("beside %s, it has %q", obstacle, s.Files())
		}
	}
}

func TestLedgerIsBounded(t *testing.T) {
	const files = 20
	s := newSource(t)
	for round := range 30 {
		s.fill(fmt.Sprint(round, "-"), files)
		s.run()
		l, err := readLedger(s.Context)
		if err != nil || len(l.entries) > 2*files+spare || l.lines > 2*(3*files+spare)+spare {
			t.Fatalf("round %d: %d entries in %d lines, %v", round, len(l.entries), l.lines, err)
		}
	}
}

func TestLargeShareMayBeAway(t *testing.T) {
	s := newSource(t)
	Existing = "skip"
	s.fill("old", 2*spare)
	s.run()
	s.fill("meanwhile", 3)
	s.run()
	s.fill("old", 2*spare)
	s.run()
	if s.copied != 3 {
		t.Errorf("%d copies", s.copied)
	}
}
