package checksum

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

const (
	sumHello = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"
	sumEmpty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

func handleAll(w *waketest.World, events ...wake.Event) error { return HandleBatch(w.Context, events) }

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{"/data/x/b": "hello", "/data/x/a": "", "/data/c": "hello"})
	handle := func(e wake.Event) {
		t.Helper()
		if err := handleAll(w, e); err != nil {
			t.Fatal(err)
		}
	}
	check := func(file, want string) {
		t.Helper()
		if got := w.Files()[file]; got != want {
			t.Errorf("%s:\n%swant:\n%s", file, got, want)
		}
	}
	handle(w.Arrive("/data/x/b"))
	handle(w.Arrive("/data/x/a"))
	handle(w.Arrive("/data/c"))
	check("/data/x/SHA256SUMS", sumEmpty+"  a\n"+sumHello+"  b\n")
	check("/data/SHA256SUMS", sumHello+"  c\n")

	if err := w.Remove("/data/x/b"); err != nil {
		t.Fatal(err)
	}
	handle(w.Event(wake.Remove, "/data/x/b"))
	check("/data/x/SHA256SUMS", sumEmpty+"  a\n")

	if err := w.Rename("/data/x/a", "/data/y/z"); err != nil {
		t.Fatal(err)
	}
	e := w.Event(wake.Rename, "/data/y/z")
	e.OldPath = "/data/x/a"
	handle(w.Arrive("/data/y/z"))
	handle(e)
	check("/data/x/SHA256SUMS", "")
	check("/data/y/SHA256SUMS", sumEmpty+"  z\n")
}

// TestOddNames checks that names are escaped exactly as sha256sum escapes them.
func TestOddNames(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/data/a\\b": "", "/data/c\nd": "", "/data/e\rf": "", "/data/ g ": "", "/data/-h": "", "/data/\xff": "",
	})
	want := sumEmpty + "   g \n" + sumEmpty + "  -h\n\\" + sumEmpty + "  a\\\\b\n\\" + sumEmpty + "  c\\nd\n\\" +
		sumEmpty + "  e\\rf\n" + sumEmpty + "  \xff\n"
	for range 2 {
		for name := range w.Files() {
			if err := handleAll(w, w.Arrive(name)); err != nil {
				t.Fatal(err)
			}
		}
		if got := w.Read("/data/SHA256SUMS"); got != want {
			t.Errorf("%s\nwant:\n%s", got, want)
		}
	}
	for name := range w.Files() {
		if err := w.RemoveAll(name); err != nil {
			t.Fatal(err)
		}
		if err := handleAll(w, w.Event(wake.Remove, name)); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.Files()) != 0 {
		t.Errorf("left %q", w.Files())
	}
}

func TestManifestOfAnotherProgram(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/data/a": "", "/data/b (1)": "", "/data/c": "",
		"/data/SHA256SUMS": sumEmpty + " *a\nSHA256 (b (1)) = " + sumEmpty + "\n",
	})
	err := handleAll(w, w.Arrive("/data/c"))
	want := sumEmpty + "  a\n" + sumEmpty + "  b (1)\n" + sumEmpty + "  c\n"
	if got := w.Read("/data/SHA256SUMS"); err != nil || got != want {
		t.Errorf("%q, %v", got, err)
	}
}

// TestPrivate checks the manifest of a folder with a private file: a checksum can reveal the
// contents of a short file.
func TestPrivate(t *testing.T) {
	w := waketest.New(t, nil)
	for _, step := range []struct {
		name string
		mode fs.FileMode
	}{{"/data/public", 0o644}, {"/data/pin", 0o600}, {"/data/public", 0o600}} {
		w.Write(step.name, "changed")
		if step.name == "/data/pin" {
			if err := w.Chmod(step.name, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := handleAll(w, w.Arrive(step.name))
		info, serr := w.Stat("/data/SHA256SUMS")
		if err != nil || serr != nil || info.Mode() != step.mode {
			t.Errorf("after %s: %v, %v, %v", step.name, info, err, serr)
		}
	}
}

// TestBatch checks that each manifest of a batch has the lines and the readers of its own files.
func TestBatch(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/data/x/a": "", "/data/x/b": "hello", "/data/x/SHA256SUMS": sumEmpty + "  gone\n",
		"/data/y/a": "", "/data/y/pin": "hello",
	})
	if err := w.Chmod("/data/y/pin", 0o600); err != nil {
		t.Fatal(err)
	}
	err := handleAll(w, w.Arrive("/data/x/b"), w.Arrive("/data/y/a"), w.Event(wake.Remove, "/data/x/gone"),
		w.Arrive("/data/y/pin"), w.Arrive("/data/x/a"), w.Event(wake.Remove, "/data/z/never"))
	if err != nil {
		t.Fatal(err)
	}

	for list, want := range map[string]struct {
		text string
		mode fs.FileMode
	}{
		"/data/x/SHA256SUMS": {sumEmpty + "  a\n" + sumHello + "  b\n", 0o644},
		"/data/y/SHA256SUMS": {sumEmpty + "  a\n" + sumHello + "  pin\n", 0o600},
	} {
		if info, err := w.Stat(list); err != nil || info.Mode() != want.mode || w.Read(list) != want.text {
			t.Errorf("%s: %v, %v\n%s", list, info, err, w.Read(list))
		}
	}
}

// TestLargeFiles checks that a batch does not add up more large files than one call may read.
func TestLargeFiles(t *testing.T) {
	w := waketest.New(t, map[string]string{"/data/a": "", "/data/b": ""})
	a, b := w.Arrive("/data/a"), w.Arrive("/data/b")
	a.Size, b.Size = 40<<30, 40<<30
	if err := handleAll(w, a, b); err != nil {
		t.Fatal(err)
	}
	if got := w.Read("/data/SHA256SUMS"); got != sumEmpty+"  a\n" || len(w.Host.Postponed) != 1 {
		t.Errorf("%q, postponed: %v", got, w.Host.Postponed)
	}
}

// TestNewManifestCoversItsFolder has more files than one call adds, as after rm SHA256SUMS.
func TestNewManifestCoversItsFolder(t *testing.T) {
	files := map[string]string{"/data/new": "hello", "/data/a.part": "", "/data/sub/a": ""}
	var want strings.Builder
	for i := range olderFilesAtFirst + olderFilesResumed + 1 {
		files[fmt.Sprintf("/data/%05d", i)] = ""
		fmt.Fprintf(&want, "%s  %05d\n", sumEmpty, i)
	}
	w := waketest.New(t, files)

	for call := 1; call <= 3; call++ {
		w.Host.Resuming, w.Host.Postponed = call > 1, nil
		if err := handleAll(w, w.Arrive("/data/new")); err != nil {
			t.Fatal(err)
		}
		if waits := len(w.Host.Postponed) > 0; waits != (call < 3) {
			t.Fatalf("after call %d, these wait: %v", call, w.Host.Postponed)
		}
	}
	if got := w.Read("/data/SHA256SUMS"); got != want.String()+sumHello+"  new\n" {
		t.Errorf("the manifest has %d lines", strings.Count(got, "\n"))
	}
	if _, err := w.GetXattr("/data/SHA256SUMS", partialAttr); !errors.Is(err, wake.ErrNoXattr) {
		t.Errorf("the manifest is still marked as partial: %v", err)
	}
}

// TestRemovalBeginsNoManifest checks that rm -r finds no new file in a folder that it empties.
func TestRemovalBeginsNoManifest(t *testing.T) {
	w := waketest.New(t, map[string]string{"/data/b": ""})
	if err := handleAll(w, w.Event(wake.Remove, "/data/a")); err != nil || w.Exists("/data/SHA256SUMS") {
		t.Errorf("%q, %v", w.Files(), err)
	}
}
