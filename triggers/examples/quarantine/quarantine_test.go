package quarantine

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// hashHello is the SHA-256 of "hello".
const hashHello = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824"

// handleAll passes the arrivals of files as one batch.
func handleAll(w *waketest.World, names ...string) error {
	var events []wake.Event
	for _, name := range names {
		events = append(events, w.Arrive(name))
	}
	return HandleBatch(w.Context, events)
}

func TestHandle(t *testing.T) {
	w := waketest.New(t, map[string]string{
		"/quarantine/hashes.txt": "# bad\n" + strings.ToUpper(hashHello) + "  Greeting.A\n",
		"/home/ada/bad.exe":      "hello", "/home/ada/good.txt": "hello!",
	})
	if err := handleAll(w, "/home/ada/bad.exe", "/home/ada/good.txt", "/home/ada/gone", "/home/ada/bad.exe"); err != nil {
		t.Fatal(err)
	}
	if w.Exists("/home/ada/bad.exe") || !w.Exists("/home/ada/good.txt") {
		t.Error("the wrong file was moved", w.Files())
	}
	moved, err := w.Glob("/quarantine/" + hashHello + "/*/*")
	if err != nil || len(moved) != 2 {
		t.Fatalf("%q, %v", moved, err)
	}
	info, err := w.Stat(moved[0])
	if err != nil || info.Mode().Perm() != 0o600 || w.Read(moved[0]) != "hello" {
		t.Errorf("%s, %v", info, err)
	}
	if note := w.Read(moved[1]); !strings.Contains(note, "was /home/ada/bad.exe") || !strings.Contains(note, "Greeting.A") {
		t.Error(note)
	}
}

// TestOddFiles uses a list saved on Windows and an unusual file name.
func TestOddFiles(t *testing.T) {
	const bad = "/home/ada/-x\n\xff .part"
	list := "\xff\xfe" + strings.Join(strings.Split("# "+hashHello+"\r\n "+hashHello+" *Greeting\r\n", ""), "\x00") + "\x00"
	w := waketest.New(t, map[string]string{"/quarantine/hashes.txt": list, bad: "hello"})
	if err := handleAll(w, bad); err != nil {
		t.Fatal(err)
	}
	info, err := w.Stat("/quarantine/" + hashHello)
	if err != nil || info.Mode().Perm() != 0o700 || w.Exists(bad) {
		t.Errorf("%v, %v, %q", info, err, w.Files())
	}
	notes, err := w.Glob("/quarantine/*/*/*.note")
	if err != nil || len(notes) != 1 || !strings.HasSuffix(w.Read(notes[0]), "listed as "+hashHello+" *Greeting\n") {
		t.Errorf("%q, %v", w.Files(), err)
	}
}

func TestNoList(t *testing.T) {
	w := waketest.New(t, map[string]string{"/a": "hello"})
	if err := handleAll(w, "/a"); err != nil || !w.Exists("/a") {
		t.Error(err, w.Files())
	}
}

// TestBatch has two copies of one listed file, another listed file, and a near miss.
func TestBatch(t *testing.T) {
	nearMiss := fmt.Sprintf("%x", sha256.Sum256([]byte("good")))[:60] + "0000"
	w := waketest.New(t, map[string]string{
		"/quarantine/hashes.txt": fmt.Sprintf("%s\n%s\n%x\n", nearMiss, hashHello, sha256.Sum256([]byte("bad"))),
		"/a":                     "hello", "/b": "hello", "/c": "bad", "/d": "good",
	})
	err := handleAll(w, "/a", "/b", "/c", "/d")
	if err != nil || w.Exists("/a") || w.Exists("/b") || w.Exists("/c") || !w.Exists("/d") {
		t.Error(err, w.Files())
	}
}

// TestLargeFiles checks that a batch does not add up more large files than one call may read.
func TestLargeFiles(t *testing.T) {
	w := waketest.New(t, map[string]string{"/a": "a", "/b": "b"})
	a, b := w.Arrive("/a"), w.Arrive("/b")
	a.Size, b.Size = 40<<30, 40<<30
	if err := HandleBatch(w.Context, []wake.Event{a, b}); err != nil || len(w.Host.Postponed) != 1 {
		t.Error(err, w.Host.Postponed)
	}
}
