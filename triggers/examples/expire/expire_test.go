package expire

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// night is the scheduled event.
var night = wake.Event{Type: wake.Every, Time: waketest.Time}

// age makes a file appear to have last changed the given number of days ago.
func age(t *testing.T, w *waketest.World, name string, days int) {
	t.Helper()
	now := waketest.Time
	defer func() { waketest.Time = now }()
	waketest.Time = now.AddDate(0, 0, -days)
	if err := w.Chtimes(name, waketest.Time, waketest.Time); err != nil {
		t.Fatal(err)
	}
}

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/tmp/.expire": "7\n", "/tmp/new": "", "/tmp/old": "x", "/tmp/a/b/older": "xx",
		"/tmp/keep/.expire": "365", "/tmp/keep/old": "", "/elsewhere/old": "",
	})
	handle := func(e wake.Event, want string) {
		t.Helper()
		if err := Handle(w.Context, e); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(slices.Sorted(maps.Keys(w.Files())), " "); got != want {
			t.Errorf("left: %s", got)
		}
	}
	for name, days := range map[string]int{
		"/tmp/old": 8, "/tmp/a/b/older": 100, "/tmp/keep/old": 100, "/tmp/new": 6, "/elsewhere/old": 1000,
		"/tmp/.expire": 500,
	} {
		age(t, w, name, days)
	}
	handle(night, "/elsewhere/old /tmp/.expire /tmp/keep/.expire /tmp/keep/old /tmp/new")
	if logs := w.Logs(); len(logs) != 2 || logs[0] != "/tmp: removed 2 files of 3 bytes, not changed since 2025-12-26" {
		t.Errorf("%q", logs)
	}
	age(t, w, "/tmp/new", 8)
	handle(w.Arrive("/tmp/keep/.expire"), "/elsewhere/old /tmp/.expire /tmp/keep/.expire /tmp/keep/old /tmp/new")
	handle(w.Arrive("/tmp/.expire"), "/elsewhere/old /tmp/.expire /tmp/keep/.expire /tmp/keep/old")
	handle(w.Arrive("/gone/.expire"), "/elsewhere/old /tmp/.expire /tmp/keep/.expire /tmp/keep/old")
}

func TestRuleOfAnotherUser(t *testing.T) {
	w := waketest.New(t, map[string]string{"/tmp/.expire": "1", "/tmp/hers": "", "/tmp/his": "", "/tmp/his-folder/f": ""})
	err := errors.Join(w.Chmod("/tmp", 0o777|fs.ModeSticky), w.Chown("/tmp/.expire", 7, 7), w.Chown("/tmp/hers", 7, 7),
		w.Symlink("/tmp/his", "/a/.expire"), w.Host.Lchown("/a/.expire", 7, 7))
	if err != nil {
		t.Fatal(err)
	}
	for name := range w.Files() {
		age(t, w, name, 9)
	}
	err = Handle(w.Context, night)
	if got := slices.Sorted(maps.Keys(w.Files())); err != nil ||
		strings.Join(got, " ") != "/tmp/.expire /tmp/his /tmp/his-folder/f" {
		t.Errorf("left: %q, %v", got, err)
	}
}

func TestNoNumber(t *testing.T) {
	for _, text := range []string{"", "soon", "-1", "0"} {
		w := waketest.New(t, map[string]string{"/tmp/.expire": text, "/tmp/old": ""})
		age(t, w, "/tmp/old", 4000)
		if err := Handle(w.Context, night); err != nil || !w.Exists("/tmp/old") || len(w.Logs()) != 1 {
			t.Errorf("%q: %v, %q", text, err, w.Logs())
		}
	}
}

// TestOddFiles uses a rule saved on Windows, and an old photo that was copied yesterday with its
// modification time.
func TestOddFiles(t *testing.T) {
	for _, rule := range []string{"\ufeff7\r\n", "\xff\xfe7\x00\r\x00\n\x00", " 7\n# days\n"} {
		w := waketest.New(t, map[string]string{"/tmp/.expire": rule, "/tmp/-old\n\xff": "", "/tmp/copy": ""})
		age(t, w, "/tmp/-old\n\xff", 8)
		age(t, w, "/tmp/copy", 1)
		if err := w.Chtimes("/tmp/copy", waketest.Time, waketest.Time.AddDate(-10, 0, 0)); err != nil {
			t.Fatal(err)
		}
		if err := Handle(w.Context, night); err != nil || w.Exists("/tmp/-old\n\xff") || !w.Exists("/tmp/copy") {
			t.Errorf("%q: %v, %q, %q", rule, err, w.Files(), w.Logs())
		}
	}
}
