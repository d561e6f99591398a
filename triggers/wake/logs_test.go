package wake_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// TestLogLines parses lines in common log formats. The file was modified on January 2, 2026.
func TestLogLines(t *testing.T) {
	for _, tt := range []struct{ line, time, level string }{
		{"2026-01-02T10:00:01Z INFO GET /", "2026-01-02 10:00:01", "info"},
		{"2026-01-02 10:00:01.123 WARN  [main] slow", "2026-01-02 10:00:01", "warning"},
		{"[2026-01-02 10:00] app.ERROR: no", "2026-01-02 10:00:00", "error"},
		{"2026-01-02 10:00:01 INFO no ERROR", "2026-01-02 10:00:01", "info"},
		{"2026/01/02 10:00:01 listening", "2026-01-02 10:00:01", ""},
		{"2026/01/02 10:00:01.000001 main.go:12: panic: no", "2026-01-02 10:00:01", "error"},
		{"2026/01/02 10:00:01 [error] 7#7: *1 open() failed", "2026-01-02 10:00:01", "error"},
		{"[Fri Jan 02 10:00:01.123456 2026] [core:warn] [pid 7] AH00098: pid file", "2026-01-02 10:00:01", "warning"},
		{`::1 - - [02/Jan/2026:10:00:01 +0100] "GET / HTTP/1.1" 200 5 "-" "x"`, "2026-01-02 09:00:01", ""},
		{`192.0.2.1 - ada [02/Jan/2026:10:00:01 +0000] "GET /ERROR HTTP/1.1" 404 5`, "2026-01-02 10:00:01", "warning"},
		{`192.0.2.1 - - [02/Jan/2026:10:00:01 +0000] "POST / HTTP/1.1" 503 5`, "2026-01-02 10:00:01", "error"},
		{"Jan  2 10:00:01 host sshd[7]: error: kex", "2026-01-02 10:00:01", "error"},
		{"Dec 31 23:59:59 host kernel: up", "2025-12-31 23:59:59", ""},
		{"<11>Jan  2 10:00:01 host app: no", "2026-01-02 10:00:01", "error"},
		{"<12>1 2026-01-02T10:00:01.003Z host app - - - no", "2026-01-02 10:00:01", "warning"},
		{"time=2026-01-02T10:00:01.000+01:00 level=ERROR msg=no", "2026-01-02 09:00:01", "error"},
		{`time=2026-01-02T10:00:01.000Z level=INFO msg="no ERROR"`, "2026-01-02 10:00:01", "info"},
		{`{"time":"2026-01-02T10:00:01.000Z","level":"WARN","msg":"no"}`, "2026-01-02 10:00:01", "warning"},
		{`{"level":"error","ts":1767348001.5,"msg":"at 2025-01-01 11:11:11"}`, "2026-01-02 10:00:01", "error"},
		{`{"level":50,"time":1767348001500,"msg":"no"}`, "2026-01-02 10:00:01", "error"},
		{
			`{"msg": "2025-01-01 11:11", "@timestamp": "2026-01-02T10:00:01Z", "severity": "INFO"}`,
			"2026-01-02 10:00:01", "info",
		},
		{"02.01.2026 10:00:01 Fehler", "2026-01-02 10:00:01", ""},
		{"E0102 10:00:01.123456    1234 main.go:12] no", "2026-01-02 10:00:01", "error"},
		{"F0102 10:00:01.123456    1234 main.go:12] no", "2026-01-02 10:00:01", "error"},
		{"W1231 10:00:01.123456       1 main.go:12] ERROR 7", "2025-12-31 10:00:01", "warning"},
		{"I20260102 10:00:01.123456  1234 main.go:12] error: none", "2026-01-02 10:00:01", "info"},
		{"E0301 is no date", "0001-01-01 00:00:00", ""},
		{"2026-01-02 10:00:01.123 CET [7] LOG:  checkpoint", "2026-01-02 09:00:01", ""},
		{"Fri Jan  2 10:00:01 EST 2026: up", "2026-01-02 15:00:01", ""},
		{"2026-01-02 10:00:01,123 -0330 DEBUG x", "2026-01-02 13:30:01", "debug"},
		{"2026-01-02 10:00:01+02 up", "2026-01-02 08:00:01", ""},
		{"2026-01-02T10:00:01", "2026-01-02 10:00:01", ""},
		{"2026-01-02T10:00-01:00", "2026-01-02 11:00:00", ""},
		{"2026-01-02 10:00:01 -42 degrees", "2026-01-02 10:00:01", ""},
		{"2026-01-02 10:00-11:00 closed", "2026-01-02 10:00:00", ""},
		{`{"level":20,"time":1767348001500,"msg":"no"}`, "2026-01-02 10:00:01", "debug"},
		{"<15>Jan  2 10:00:01 host app: no", "2026-01-02 10:00:01", "debug"},
		{"aaaa-bb-..T/. ../../../inbox", "0001-01-01 00:00:00", ""},
		{"    at 2025-01-01 11:11:11 FATAL", "0001-01-01 00:00:00", "error"},
		{"10:00:01 no day", "0001-01-01 00:00:00", ""},
		{"", "0001-01-01 00:00:00", ""},
	} {
		w := waketest.New(t, map[string]string{"/log": tt.line + "\n"})
		n := 0
		err := w.EachLogLine("/log", func(l wake.LogLine) error {
			n++
			if l.Text != tt.line || l.Time.Format("2006-01-02 15:04:05") != tt.time || l.Level != tt.level ||
				l.First == l.Time.IsZero() {
				t.Errorf("%+v, want %s, %q", l, tt.time, tt.level)
			}
			return nil
		})
		if err != nil || n != 1 {
			t.Errorf("%q: %d lines, %v", tt.line, n, err)
		}
	}
}

// TestLogTimeZones parses the same instant as three programs write it.
func TestLogTimeZones(t *testing.T) {
	w := waketest.New(t,
		map[string]string{"/log": "2026-03-01T01:30:00+02:00 a\n2026-02-28T23:30:00Z b\n" + `{"ts":1772321400,"msg":"c"}`})
	err := w.EachLogLine("/log", func(l wake.LogLine) error {
		if got := l.Time.Format("2006-01-02 15:04 MST"); got != "2026-02-28 23:30 UTC" {
			t.Errorf("%s: %s", l.Text, got)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

func TestLongLogLines(t *testing.T) {
	long := "2026-01-02 10:00:01 ERROR " + strings.Repeat("x", 3<<20)
	w := waketest.New(t, map[string]string{"/log": long + "\nsame hour\n" + long})
	got := ""
	err := w.EachLogLine("/log", func(l wake.LogLine) error {
		got += l.Time.Format("15") + l.Level + " "
		if len(l.Text) > 64<<10 {
			t.Errorf("%d bytes", len(l.Text))
		}
		return nil
	})
	if err != nil || got != "10error 10 10error " {
		t.Error(got, err)
	}
}

// TestRotatedLogs reads a gzipped log, and one that was truncated under a writer without O_APPEND.
func TestRotatedLogs(t *testing.T) {
	const line = "2026-01-02 10:00:01 WARN slow\n"
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write([]byte(line)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	w := waketest.New(t, map[string]string{
		"/packed": packed.String(), "/cut": packed.String()[:packed.Len()-4], "/not": "\x1f\x8b no",
		"/truncated": strings.Repeat("\x00", 300_001) + line, "/zeros": strings.Repeat("\x00", 1000),
	})
	for name, want := range map[string]string{"/packed": line, "/truncated": line, "/zeros": ""} {
		got := ""
		err := w.EachLogLine(name, func(l wake.LogLine) error {
			got += l.Time.Format("2006-01-02 15:04:05 ") + strings.ToUpper(l.Level[:4]) + " slow\n"
			return nil
		})
		if err != nil || got != want {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	for _, name := range []string{"/cut", "/not"} {
		if err := w.EachLogLine(name, func(wake.LogLine) error { return nil }); !errors.Is(err, wake.ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLogWithAStrayByte(t *testing.T) {
	const log = "2026-01-02 10:00:01 ERROR login of M\xfcller\n2026-01-02 10:00:02 ERROR again\n"
	w := waketest.New(t, map[string]string{"/log": log})
	got := ""
	err := w.EachLogLine("/log", func(l wake.LogLine) error {
		got += l.Text + "\n"
		return nil
	})
	if err != nil || got != log {
		t.Errorf("%q, %v", got, err)
	}
}

func TestLogBlocks(t *testing.T) {
	log := "no time\n" + strings.Repeat("2026-01-02 10:59:59 a\n", 200) + "2026-01-02 11:00:00 b\n2026-01-02 10:00:00 \xff\n"
	w := waketest.New(t, map[string]string{"/log": log})
	for _, tt := range []struct {
		result, err error
		sizes       []int
	}{
		{nil, nil, []int{1, 128, 72, 1, 1}},
		{fs.SkipAll, nil, []int{1}},
		{fs.ErrClosed, fs.ErrClosed, []int{1}},
	} {
		var sizes []int
		err := w.EachLogBlock("/log", func(lines []wake.LogLine) error {
			sizes = append(sizes, len(lines))
			return tt.result
		})
		if !errors.Is(err, tt.err) || !slices.Equal(sizes, tt.sizes) {
			t.Errorf("with the result %v: %v, %v", tt.result, sizes, err)
		}
	}
}
