package logrollup

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// counted returns the rows of all tables as "HOUR LOG LINES WARNINGS ERRORS", without the part.
func counted(t *testing.T, w *waketest.World) string {
	t.Helper()
	tables, err := w.Glob("/rollup/**/*.csv")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for _, table := range tables {
		rows, err := csv.NewReader(strings.NewReader(w.Read(table))).ReadAll()
		if err != nil || strings.Join(rows[0], ",") != "log,lines,warnings,errors,part" {
			t.Fatalf("%s: %q, %v", table, rows, err)
		}
		for _, row := range rows[1:] {
			fmt.Fprintln(&out, strings.TrimSuffix(strings.TrimPrefix(table, "/rollup/"), ".csv"), strings.Join(row[:4], " "))
		}
	}
	return out.String()
}

func arrive(t *testing.T, w *waketest.World, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := Handle(w.Context, w.Arrive(name)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestHandle(t *testing.T) {
	sample, err := os.ReadFile("testdata/web.log")
	if err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{
		"/logs/a/web.log": string(sample), "/logs/db.log": "no time\n2026-01-02 10:00:00 WARN slow\n",
		"/logs/empty.log": "", "/logs/bad.log.gz": "\x1f\x8b no",
		"/rollup/2026-01-02/10.csv": "log,lines,warnings,errors\na/web.log,1,1,1\nold.log,1,0,0\n",
	})
	arrive(t, w, "/logs/a/web.log", "/logs/a/web.log", "/logs/db.log", "/logs/empty.log", "/logs/bad.log.gz",
		"/logs/gone.log")
	const want = "2026-01-02/10 a/web.log 3 1 0\n2026-01-02/10 db.log 1 1 0\n2026-01-02/10 old.log 1 0 0\n2026-01-02/11 a/web.log 3 0 2\nunknown/00 db.log 1 0 0\n"
	if got := counted(t, w); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestFormats counts a line at 10:00 and an error at 11:00 in several log formats.
func TestFormats(t *testing.T) {
	for name, log := range map[string]string{
		"byte order mark": "\ufeff2026-01-02 10:00:00 INFO a\r\n2026-01-02 11:00:00 ERROR b\r\n",
		"UTF-16": "\xff\xfe" +
			strings.Join(strings.Split("2026-01-02 10:00:00 INFO a\n2026-01-02 11:00:00 ERROR b\n", ""), "\x00") + "\x00",
		"syslog": "Jan  2 10:00:00 host app[7]: a\nJan  2 11:00:00 host app[7]: error: b\n",
		"nginx":  "::1 - - [02/Jan/2026:10:00:00 +0000] \"GET /ERROR HTTP/1.1\" 200 5\n::1 - - [02/Jan/2026:11:00:00 +0000] \"GET / HTTP/1.1\" 500 5\n",
		"Apache": "[Fri Jan 02 10:00:00.123456 2026] [core:notice] a\n[Fri Jan 02 11:00:00.123456 2026] [core:error] b\n",
		"Go":     "2026/01/02 10:00:00 a\n2026/01/02 11:00:00 panic: b\n",
		"slog":   "time=2026-01-02T10:00:00.000Z level=INFO msg=a\ntime=2026-01-02T11:00:00.000Z level=ERROR msg=b\n",
		"JSON": `{"level":"info","ts":1767348000.5,"msg":"a"}` + "\n" +
			`{"level":"error","ts":1767351600,"msg":"b"}`,
		"long lines": "2026-01-02 10:00:00 INFO " + strings.Repeat("a", 3<<20) + "\n2026-01-02 11:00:00 ERROR b\n",
	} {
		w := waketest.New(t, map[string]string{"/logs/a.log": log})
		arrive(t, w, "/logs/a.log")
		if got := counted(t, w); got != "2026-01-02/10 a.log 1 0 0\n2026-01-02/11 a.log 1 0 1\n" {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

// TestRotation rotates a log of two lines and adds a third. Each line must be counted once.
func TestRotation(t *testing.T) {
	const before, after = "2026-01-02 10:00:00 INFO a\n2026-01-02 10:20:00 ERROR b\n", "2026-01-02 10:40:00 WARN c\n"
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(before)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	for _, names := range [][]string{
		{"app.log.1", "app.log.2.gz", "app.log.3.gz"},
		{"app.log-20260102", "app.log-20260102.gz"},
		{"app.log.2026-01-02", "app-2026-01-02.log", "app_20260102.log.gz"},
		{"app-2026-01-02T10-30-00.000.log", "app-2026-01-02T10-30-00.000.log.gz"},
	} {
		w := waketest.New(t, map[string]string{"/logs/app.log": before[:27]})
		arrive(t, w, "/logs/app.log")
		w.Write("/logs/app.log", before)
		arrive(t, w, "/logs/app.log")
		for _, name := range names {
			content := before
			if strings.HasSuffix(name, ".gz") {
				content = packed.String()
			}
			w.Write("/logs/"+name, content)
			w.Write("/logs/app.log", "") // as copytruncate does
			arrive(t, w, "/logs/"+name, "/logs/app.log")
			w.Write("/logs/app.log", after)
			arrive(t, w, "/logs/app.log")
		}
		got := strings.SplitAfter(counted(t, w), "\n")
		slices.Sort(got) // the parts are unordered
		if strings.Join(got, "") != "2026-01-02/10 app.log 1 1 0\n2026-01-02/10 app.log 2 0 1\n" {
			t.Errorf("%q: %q", names, got)
		}
	}
}

// TestSameFirstLine counts logs of two machines, and of two programs that started in the same
// second.
func TestSameFirstLine(t *testing.T) {
	w := waketest.New(t, map[string]string{})
	for _, name := range []string{
		"/logs/web1/app.log", "/logs/web2/app.log", "/logs/app1.log", "/logs/app2.log", "/logs/a\nb.log",
	} {
		w.Write(name, "2026-01-02 10:00:00 start\n")
		arrive(t, w, name)
	}
	if got := counted(t, w); strings.Count(got, " 1 0 0\n") != 5 {
		t.Error(got)
	}
}

func TestRenamedLogCountsOnce(t *testing.T) {
	const line = "2026-01-02 10:00:00 start\n"
	w := waketest.New(t, map[string]string{"/logs/a/app.log": line, "/logs/twin/app.log": line})
	arrive(t, w, "/logs/a/app.log", "/logs/twin/app.log")

	for _, move := range []struct{ from, to, oldPath, path string }{
		{"/logs/a", "/logs/c", "/logs/b/app.log", "/logs/c/app.log"}, // the call for b has found no file
		{"/logs/c/app.log", "/logs/c/web.log", "/logs/c/app.log", "/logs/c/web.log"},
	} {
		if err := w.Rename(move.from, move.to); err != nil {
			t.Fatal(err)
		}
		e := w.Arrive(move.path)
		e.OldPath = move.oldPath
		if err := Handle(w.Context, e); err != nil {
			t.Fatal(err)
		}

		want := "2026-01-02/10 " + strings.TrimPrefix(move.path, "/logs/") + " 1 0 0\n2026-01-02/10 twin/app.log 1 0 0\n"
		if got := counted(t, w); got != want {
			t.Errorf("got\n%swant\n%s", got, want)
		}
	}
}

func TestPrivate(t *testing.T) {
	w := waketest.New(t,
		map[string]string{"/logs/a.log": "2026-01-02 10:00:00 a\n", "/logs/b.log": "2026-01-02 10:00:00 b\n"})
	if err := w.Chmod("/logs/a.log", 0o640); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"/logs/a.log", "/logs/b.log"} {
		arrive(t, w, name)
		if info, err := w.Stat("/rollup/2026-01-02/10.csv"); err != nil || info.Mode() != fs.FileMode(0o640) {
			t.Errorf("after %s: %v, %v", name, info, err)
		}
	}

	if err := errors.Join(w.Chmod("/logs", 0o700), Handle(w.Context, w.Event(wake.Attrib, "/logs"))); err != nil {
		t.Fatal(err)
	}
	if info, err := w.Stat("/rollup/2026-01-02/10.csv"); err != nil || info.Mode() != fs.FileMode(0o600) {
		t.Errorf("after the folder was closed: %v, %v", info, err)
	}
}
