package fetch

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// A source stands in for rclone and its server.
type source struct {
	*waketest.World
	t      *testing.T
	files  map[string]string
	time   time.Time // of all files
	closed string    // a folder that cannot be listed
	copied int
	now    time.Time

	readsOnce bool // a download removes its file

	// after is called after each command, and reports whether its response is lost.
	after func(command string) bool
}

func newSource(t *testing.T) *source {
	Kind, Server, User, From, Quiet, State = "smb", "nas:445", "lab", "data/in", "0s", "/state/fetch"
	Unit, Existing, Mode, Match, spare = "file", "fetch", "copy", "", 100
	s := &source{World: waketest.New(t, nil), t: t, files: map[string]string{}, now: waketest.Time}
	s.time = s.now.AddDate(-1, 0, 0)
	s.Host.Run = s.rclone
	s.Host.Secrets = map[string]string{Password: "a password"}
	return s
}

func (s *source) rclone(cmd *wake.Cmd) int {
	input, _ := io.ReadAll(cmd.Stdin) // it is a string
	names := strings.Fields(string(input))
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(s.files))
	}

	code := 0
	for _, name := range names {
		if _, ok := s.files[name]; ok && path.Dir(name) == s.closed {
			fmt.Fprintf(cmd.Stderr, `{"level":"error","msg":"permission denied","object":%q}`+"\n", s.closed)
			fmt.Fprintln(cmd.Stderr, "Failed to lsjson")
			code = 1
		} else if ok {
			s.apply(cmd, name)
		}
	}
	if s.after != nil && s.after(cmd.Args[1]) {
		fmt.Fprintln(cmd.Stderr, "connection lost")
		return 1
	}
	return code
}

func (s *source) apply(cmd *wake.Cmd, name string) {
	content := s.files[name]
	confirm := func(text string) { fmt.Fprintf(cmd.Stderr, `{"msg":%q,"object":%q}`+"\n", text, name) }
	switch cmd.Args[1] {
	case "lsjson":
		fmt.Fprintf(cmd.Stdout, `{"Path":%q,"Size":%d,"ModTime":%q}`+"\n", name, len(content), s.time.Format(time.RFC3339))
	case "hashsum":
		fmt.Fprintf(cmd.Stdout, "%x  %s\n", sha256.Sum256([]byte(content)), name)
	case "copy":
		s.Write(cmd.Args[4]+"/"+name, content)
		if err := s.Chtimes(cmd.Args[4]+"/"+name, s.time, s.time); err != nil {
			s.t.Error(err)
		}
		if s.readsOnce {
			delete(s.files, name)
		}
		s.copied++
		confirm("Copied")
	case "move":
		s.files[aside(name)] = content
		delete(s.files, name)
		confirm("Moved")
	case "delete":
		delete(s.files, name)
		confirm("Deleted")
	}
}

// step takes one step, and reports whether another follows.
func (s *source) step() bool {
	steps := s.Host.Steps
	c := wake.NewContext(s.Host, wake.Invocation{
		Budget: s.Budget(), Started: s.now, Now: func() time.Time { return s.now }, Log: func(string) {},
	})
	err := Handle(c, s.Event(wake.Every, ""))
	if err != nil && !strings.Contains(err.Error(), "connection lost") {
		s.t.Fatal(err)
	}
	return err != nil || steps != s.Host.Steps
}

// run takes all steps of one run, an hour after the last.
func (s *source) run() {
	s.now = s.now.Add(time.Hour)
	for s.step() {
	}
}

// want checks the files in Out, each as NAME=CONTENT.
func (s *source) want(files ...string) {
	s.t.Helper()
	var got []string
	for name, content := range s.Files() {
		if below, ok := strings.CutPrefix(name, Out+"/"); ok {
			got = append(got, below+"="+content)
		}
	}
	slices.Sort(got)
	slices.Sort(files)
	if !slices.Equal(got, files) {
		s.t.Fatalf("Out has %q, want %q", got, files)
	}
}

func (s *source) takeAway() {
	if err := s.RemoveAll(Out); err != nil {
		s.t.Fatal(err)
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

func TestSkippedFilesComeOnRequest(t *testing.T) {
	s := newSource(t)
	Existing = "skip"
	s.files["old"] = "1"
	s.run()
	s.files["new"] = "2"
	s.run()
	s.want("new=2")

	Existing = "fetch"
	s.run()
	s.want("new=2", "old=1")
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

func TestOnlyItsOwnCopyIsReplaced(t *testing.T) {
	s := newSource(t)
	s.Write(Out+"/foreign.tar.gz", "theirs")
	s.files = map[string]string{"foreign.tar.gz": "1", "edited": "1", "reused": "1"}
	s.run()
	s.Write(Out+"/edited", "e")
	delete(s.files, "reused")
	s.run()

	s.files = map[string]string{"foreign.tar.gz": "22", "edited": "22", "reused": "22"}
	s.run()
	s.want("foreign.tar.gz=theirs", "foreign (2).tar.gz=22", "edited=e", "edited (2)=22", "reused=1", "reused (2)=22")
}

func TestShiftedTimesBringOnlyNewContent(t *testing.T) {
	s := newSource(t)
	Existing = "skip"
	s.files["skipped"] = "1"
	s.run()
	s.files["same"] = "1"
	s.files["changed"] = "1"
	s.run()
	s.takeAway()

	s.time = s.time.Add(time.Hour)
	s.files["changed"] = "2"
	s.run()
	s.want("changed=2")
}

func TestPreallocatedFileWaitsWhileItIsFilled(t *testing.T) {
	s := newSource(t)
	Quiet = "1m"
	for filled := range 4 {
		s.files["raw"] = strings.Repeat("x", filled) + strings.Repeat("\x00", 100-filled)
		s.files["gap"] = strings.Repeat("x", 1<<20-filled) + strings.Repeat("\x00", 5000+filled) + "end"
		s.run()
		s.want()
	}
	s.run()
	s.want("raw="+s.files["raw"], "gap="+s.files["gap"])
}

func TestLedgerBelongsToItsSource(t *testing.T) {
	s := newSource(t)
	visit := func(server, from, content string, want ...string) {
		t.Helper()
		Server, From = server, from
		s.files["a"] = content
		s.run()
		s.want(want...)
		s.takeAway()
	}
	visit("nas:445", "data/one", "1", "a=1")
	visit("nas:445", "data/two", "2", "a=2")
	visit("nas:445", "data/one", "1")
	visit("nas.lan:445", "data/one", "1")
	visit("other:445", "data/one", "3", "a=3")

	Existing = "skip"
	for i := range 2 * keptLedgers {
		visit("nas:445", fmt.Sprint("data/", i), "old")
	}
	if kept, err := s.ReadDir(State + "/earlier"); err != nil || len(kept) != keptLedgers {
		t.Errorf("%d ledgers are kept, %v", len(kept), err)
	}
}

func TestClosedFolderKeepsItsRunAndItsExistingFiles(t *testing.T) {
	s := newSource(t)
	Existing, Unit, s.closed = "skip", "folder", "old"
	s.files["old/a"] = "1"
	s.run()

	s.closed = "run/sub"
	maps.Copy(s.files, map[string]string{"run/a": "1", "run/sub/b": "1", "other/c": "1"})
	s.run()
	s.want("other/c=1")
	s.closed = ""
	s.run()
	s.want("other/c=1", "run/a=1", "run/sub/b=1")
}

func TestNewMatchAppliesToPlannedDeletions(t *testing.T) {
	s := newSource(t)
	Mode = "move"
	s.files = map[string]string{"a.csv": "1", "b.xml": "1"}
	s.step()
	s.step()
	Match = "*.csv"
	s.run()
	if !maps.Equal(s.files, map[string]string{"b.xml": "1"}) {
		t.Errorf("the source has %q", s.files)
	}
}

// TestMoveKeepsANewerVersion replaces a file after each command, with the same size and time, and
// loses the response to each command.
func TestMoveKeepsANewerVersion(t *testing.T) {
	for written := 2; written <= 8; written++ {
		for lost := range 16 {
			s := newSource(t)
			Mode = "move"
			s.files["a"] = "1"
			commands := 0
			s.after = func(command string) bool {
				if command == "obscure" {
					return false
				}
				if s.copied > 0 {
					commands++
				}
				if commands == written {
					s.files["a"] = "2"
				}
				return commands == lost+3 // after the commands that fetch the first version
			}

			for range 6 {
				s.run()
			}
			t.Logf("written after command %d, lost %d", written, lost+3)
			s.want("a=1", "a (2)=2")
			if len(s.files) > 0 {
				t.Fatalf("the source has %q", s.files)
			}
		}
	}
}

func TestServerThatRemovesWhatWasRead(t *testing.T) {
	zeros := strings.Repeat("\x00", zerosAtEnd)
	for _, mode := range []string{"copy", "move"} {
		for _, cut := range []string{"", "copy", "lsjson"} {
			t.Run(mode+"/"+cut, func(t *testing.T) {
				s := newSource(t)
				Mode, Quiet, s.readsOnce = mode, "1m", true
				s.files["a"], s.files["b"] = "1", zeros
				losses := 2
				s.after = func(command string) bool {
					isLost := s.copied > 0 && losses > 0 && (command == cut || losses == 1)
					if isLost {
						losses--
					}
					return isLost
				}
				s.run()
				s.run()
				s.want("a=1", "b="+zeros)

				s.files["a"], s.time = "2", s.time.Add(time.Hour)
				s.run()
				s.run()
				s.want("a=1", "a (2)=2", "b="+zeros)
			})
		}
	}
}

func TestOnlyCopyDoesNotWaitForItsRun(t *testing.T) {
	s := newSource(t)
	Unit = "folder"
	s.files["run/a"], s.files["run/b"] = "1", "2"
	s.after = func(command string) bool {
		if command == "copy" && s.files["run/a"] != "" {
			delete(s.files, "run/a")
			s.files["run/b"] = "longer"
		}
		return false
	}
	s.run()
	s.want("run/a=1")
}
