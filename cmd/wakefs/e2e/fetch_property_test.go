package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A rivalWriter publishes versions on a server. All have the same size and time, so only their
// content tells them apart.
type rivalWriter struct {
	server  *fileServer
	written int
	kept    map[string]bool // the versions that it has not replaced itself
}

func (w *rivalWriter) publish(name string) error {
	w.written++
	version := fmt.Sprintf("%06d", w.written)
	w.kept[version] = true
	next := w.server.dir + "/next"
	date := time.Unix(1e9, 0)
	if err := errors.Join(os.WriteFile(next, []byte(version), 0o644), os.Chtimes(next, date, date)); err != nil {
		return err
	}

	// An exchange tells exactly which version is replaced.
	err := unix.Renameat2(unix.AT_FDCWD, next, unix.AT_FDCWD, w.server.path(name), unix.RENAME_EXCHANGE)
	if err == unix.ENOENT {
		return os.Rename(next, w.server.path(name))
	}
	if err != nil {
		return err
	}
	replaced, err := os.ReadFile(next)
	delete(w.kept, string(replaced))
	return errors.Join(err, os.Remove(next))
}

// TestMoveLosesNoVersion has a writer that acts between any two requests of fetch. Each version
// must come once, unless the writer has replaced it, and nothing outside From and Match may change.
func TestMoveLosesNoVersion(t *testing.T) {
	random := testkit.Rand(t)
	n := startNode(t)
	for _, s := range []*fileServer{startSFTP(t), startSamba(t)} {
		kind := strings.TrimPrefix(s.settings[0], "Kind=")
		others := []string{"data/beside/a.csv", "data/out/sub/a.xml", "data/out/.ssh/a.csv", "data/out/#Recycle/a.csv"}
		for _, name := range others {
			s.write(name, "theirs")
		}
		if kind == "sftp" { // Samba would show the link as a folder
			succeed(t, os.Symlink("../beside", s.path("data/out/link")))
		}
		f := s.install(n, "fetch", kind, "From=data/out", "Out=/"+kind, "Mode=move", "Match=*.csv")

		w := &rivalWriter{server: s, kept: map[string]bool{}}
		names := []string{"data/out/a.csv", "data/out/b.csv", "data/out/sub/a.csv"}
		for _, name := range names {
			succeed(t, w.publish(name))
		}
		s.interleave(func() {
			if random.IntN(30) > 0 {
				return
			}
			if err := w.publish(names[random.IntN(len(names))]); err != nil {
				t.Error(err)
			}
		})
		for range envInt(t, "WAKEFS_ROUNDS", 4) {
			f.once()
		}
		s.interleave(nil)
		f.twice()

		n.eventually("all versions have left the source", func() error {
			f.once()
			if left := s.shell("grep -r '^[0-9]' files || true"); left != "" {
				return errors.New(left)
			}
			return nil
		})
		w.check(t, takeAll(t, n.path(kind)))
		for _, name := range others {
			if data, err := os.ReadFile(s.path(name)); string(data) != "theirs" {
				t.Errorf("%s: %s has %q, %v", kind, name, data, err)
			}
		}
	}
}

func (w *rivalWriter) check(t *testing.T, fetched []string) {
	t.Logf("%s: %d versions, %d not replaced, %d fetched", w.server.settings[0], w.written, len(w.kept), len(fetched))
	seen := map[string]bool{}
	for _, line := range fetched {
		_, version, _ := strings.Cut(line, "=")
		if seen[version] || version == "theirs" {
			t.Errorf("%s should not have come", line)
		}
		seen[version] = true
	}

	for version := range w.kept {
		if !seen[version] {
			t.Errorf("version %s is lost", version)
		}
	}
}

// TestImporterGetsEachVersionInOrder has an importer that acts between any two requests of deliver.
// After each step, a file may be done only if the partner has got its newest version. Only a
// deletion at its own path may keep a version from the partner.
func TestImporterGetsEachVersionInOrder(t *testing.T) {
	random := testkit.Rand(t)
	erp := startSFTP(t)
	n := startNode(t)
	d := erp.install(n, "deliver", "deliver", "To=import")
	n.ok("function", "set", "deliver", "Retry=1s")

	names := []string{"a", "b"}
	got := map[string]string{} // the server's lock guards it
	take := func(name string) {
		if data, err := os.ReadFile(erp.path("import/" + name)); err == nil {
			got[name] += string(data)
			if err := os.Remove(erp.path("import/" + name)); err != nil {
				t.Error(err)
			}
		}
	}
	checkDone := func(name string) {
		newest, _ := os.ReadFile(n.path("results", name)) // it may not exist yet
		state, err := d.stateOf(name)
		present, _ := os.ReadFile(erp.path("import/" + name))
		if has := got[name] + string(present); err != nil || state == "done" && !strings.Contains(has, string(newest)) {
			t.Errorf("%s is %s with %q, and the partner has got %q: %v", name, state, newest, has, err)
		}
	}

	// A step that uses the server begins with a login, and stands still during the check.
	checked := 0
	interleave := func(importer func()) {
		erp.interleave(func() {
			importer()
			if checked < erp.logins {
				checked = erp.logins
				checkDone(names[0])
				checkDone(names[1])
			}
		})
	}

	interleave(func() {
		if random.IntN(40) == 0 {
			take(names[random.IntN(len(names))])
		}
	})

	// These files wait, because the importer leaves their names taken until the end.
	fates := map[string]string{
		"replaced":  "mv results/replaced archive/ && echo other > other && mv other archive/replaced",
		"deleted":   "mv results/deleted archive/ && rm archive/deleted",
		"withdrawn": "rm results/withdrawn",
	}
	held := slices.Sorted(maps.Keys(fates))
	for _, name := range held {
		erp.write("import/"+name, "-")
	}
	for version := range 3 {
		for _, name := range names {
			d.add(name, fmt.Sprint(name, version))
		}
		d.add(held[version], held[version])
		n.script("cd mnt && mkdir -p archive && " + fates[held[version]])
	}
	d.eventually("the deletion has withdrawn its file", func() error {
		if out := n.ok("function", "logs", "deliver"); !strings.Contains(out, `rejected "/results/withdrawn"`) {
			return errors.New(out)
		}
		return nil
	})

	interleave(func() { // from now on, it takes each file at once
		for _, name := range slices.Concat(names, held) {
			take(name)
		}
	})
	n.ok("function", "wait")
	d.awaitFiles("2 done")
	erp.interleave(nil)
	want := map[string]string{"a": "a0a1a2", "b": "b0b1b2", "replaced": "-replaced", "deleted": "-deleted", "withdrawn": "-"}
	if left := erp.shell("ls -A files/import"); !maps.Equal(got, want) || left != "" {
		t.Errorf("the importer has got %q, and the server still has %q", got, left)
	}
	d.wantProblem("")
}
