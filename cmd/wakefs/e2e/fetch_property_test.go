package e2e

import (
	"errors"
	"fmt"
	"os"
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
func TestImporterGetsEachVersionInOrder(t *testing.T) {
	random := testkit.Rand(t)
	erp := startSFTP(t)
	n := startNode(t)
	d := erp.install(n, "deliver", "deliver", "To=import")

	names := []string{"a", "b"}
	take := func(name string) {
		if data, err := os.ReadFile(erp.path("import/" + name)); err == nil {
			erp.shell("rm files/import/%s; echo -n %s >> got-%[1]s", name, data)
		}
	}
	erp.shell("touch got-a got-b")
	erp.interleave(func() {
		if random.IntN(40) == 0 {
			take(names[random.IntN(len(names))])
		}
	})
	for version := range 3 {
		for _, name := range names {
			n.write("results/"+name, fmt.Sprint(version))
		}
		n.ok("function", "wait")
	}

	erp.interleave(func() { // from now on, it takes each file at once
		for _, name := range names {
			take(name)
		}
	})
	d.once()
	erp.interleave(nil)
	if got := erp.shell("cat got-a got-b; ls -A files/import"); got != "012012" {
		t.Errorf("the importer has got %s", got)
	}
	d.wantProblem("")
}
