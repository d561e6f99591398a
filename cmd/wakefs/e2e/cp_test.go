package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/cli"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestCopyTree copies a varied tree in and out unchanged. Each file must wake functions once, and a
// second copy must do nothing.
func TestCopyTree(t *testing.T) {
	n := startNode(t, "--mount", "mnt") // relative to the node's directory, not the command's
	src := n.path("../my photos")
	rng := rand.NewChaCha8([32]byte{})
	noise := func(size int) []byte {
		b := make([]byte, size)
		_, _ = rng.Read(b)
		return b
	}
	old := time.Date(1999, 12, 31, 23, 59, 59, 123456789, time.UTC)
	files := 0
	write := func(name string, data []byte) {
		t.Helper()
		p := filepath.Join(src, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, data, 0o640),
			os.Chtimes(p, old, old)); err != nil {
			t.Fatal(err)
		}
		files++
	}
	for i := range 600 { // more than one Tx
		write(fmt.Sprintf("2024/%d/ä %d.jpg", i%7, i), noise(i*13))
	}
	write("empty", nil)
	write("new\nline", []byte("x"))
	write("large", noise(9<<20+1))
	write("a/quarter", noise(256<<10))
	write("a/quarter and one", noise(256<<10+1))
	write("sparse", []byte("begin"))
	if err := errors.Join(
		os.Truncate(filepath.Join(src, "sparse"), 50<<20), os.Symlink("../large", filepath.Join(src, "a/link")),
		os.Symlink("nowhere", filepath.Join(src, "dangling")), os.MkdirAll(filepath.Join(src, "locked/in"), 0o755),
		os.Chmod(filepath.Join(src, "locked"), 0o555), os.Chtimes(filepath.Join(src, "2024"), old, old),
	); err != nil {
		t.Fatal(err)
	}
	n.deploy("see", `//wake:on arrive /in/**
package see

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(*wake.Context, wake.Event) error { return nil }
`)
	// links too
	if out := n.ok("cp", "-r", src, "wakefs:/in"); !strings.Contains(out, fmt.Sprintf("%d files", files+2)) {
		t.Errorf("copied %d files: %s", files, out)
	}
	same(t, src, n.path("in"))
	if out := n.ok("cp", "-r", src+"/.", n.path("in")); !strings.HasPrefix(out, "0 files") {
		t.Errorf("a second copy: %s", out)
	}
	n.ok("function", "wait")
	if saw := n.triggers()["see"].Done; int(saw) != files {
		t.Errorf("the function saw %d of %d files", saw, files)
	}

	// Changed files are copied again, and directories get the attributes that an interrupted copy
	// left out.
	if err := os.Chmod(n.path("in/2024"), 0o700); err != nil {
		t.Fatal(err)
	}
	n.write("in/2024/new", "")
	if err := os.Remove(n.path("in/2024/new")); err != nil {
		t.Fatal(err)
	}
	write("2024/1/ä 1.jpg", []byte("edited"))
	n.ok("cp", "-r", src+"/.", "wakefs:/in")
	same(t, src, n.path("in"))

	back := n.path("../back")
	n.ok("cp", "-r", n.path("in"), back)
	same(t, src, back)
	if err := errors.Join(os.Chmod(filepath.Join(back, "2024"), 0o700),
		os.Remove(filepath.Join(back, "2024/1/ä 1.jpg"))); err != nil {
		t.Fatal(err)
	}
	n.ok("cp", "-r", n.path("in/2024"), back)
	same(t, filepath.Join(src, "2024"), filepath.Join(back, "2024"))
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(back, "sparse"), &st); err != nil || st.Blocks > 4<<10 {
		t.Errorf("a sparse file has %d blocks, %v", st.Blocks, err)
	}

	// What cannot be copied is reported, and the rest is copied.
	if err := unix.Mkfifo(filepath.Join(src, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	write("last", []byte("one"))
	if _, out, code := n.run("cp", "-r", src, "wakefs:/again"); code != exitFailed ||
		!strings.Contains(out, "pipe: only files") || !strings.Contains(out, "1 file was not copied") {
		t.Errorf("exit code %d: %s", code, out)
	}
	if b, err := os.ReadFile(n.path("again/last")); string(b) != "one" {
		t.Error(err)
	}
	for _, args := range [][]string{{"a", "b"}, {src, "wakefs:/x"}, {src, src, "wakefs:/in/last"}} {
		if _, out, code := n.run(append([]string{"cp"}, args...)...); code != exitUsage {
			t.Errorf("%q: exit code %d: %s", args, code, out)
		}
	}
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	n.stop()
}

// TestCopyRepeated runs each example of the help twice. The second run must not nest a copy in the
// first.
func TestCopyRepeated(t *testing.T) {
	n := startNode(t)
	dir := n.path("../here")
	for _, p := range []string{"photos/a/1.jpg", "photos/2.jpg", "logs/b/1.log", "logs/2.log"} {
		p = filepath.Join(dir, p)
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, []byte(p), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(n.mnt, filepath.Join(dir, "mnt")); err != nil {
		t.Fatal(err)
	}
	copied := func(at, line string) string {
		t.Helper()
		args, _, _ := strings.Cut(strings.Replace(line, "--node box:7400 ", "", 1), "#")
		cmd := wakefsCommand(t.Context(), append(strings.Fields(args)[1:], "--data", n.data)...)
		cmd.Dir = filepath.Join(dir, at)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return string(out)
	}
	cp, _, err := cli.NewRoot().Find([]string{"cp"})
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(cp.Example) {
		copied("", line)
		if out := copied("", line); !strings.HasPrefix(out, "0 files") {
			t.Errorf("%s the second time: %s", line, out)
		}
	}
	photos, logs := filepath.Join(dir, "photos"), filepath.Join(dir, "logs")
	same(t, photos, n.path("photos"))
	same(t, logs, n.path("logs"))
	same(t, logs, n.path("old"))

	// Otherwise a directory is copied into an existing one, as with cp.
	copied("", "wakefs cp -r logs wakefs:/old")
	same(t, logs, n.path("old/logs"))
	copied("photos", "wakefs cp -r wakefs:/photos .")
	same(t, n.path("photos"), filepath.Join(photos, "photos"))
	for range 2 {
		copied("", "wakefs cp -r wakefs:/logs/. new")
		copied("", "wakefs cp -rT wakefs:/logs newer")
		same(t, logs, filepath.Join(dir, "new"))
		same(t, logs, filepath.Join(dir, "newer"))
	}
	if _, out, code := n.run("cp", "-T", filepath.Join(logs, "2.log"), "wakefs:/old"); code != exitFailed ||
		!strings.Contains(out, "different file type") {
		t.Errorf("a file over a directory: exit code %d: %s", code, out)
	}
	n.stop()
}

// TestCopyRefused checks that a destination with a trailing slash must be a directory, and is
// otherwise neither created nor overwritten.
func TestCopyRefused(t *testing.T) {
	n := startNode(t)
	n.write("dir/file", "kept")
	f, out := n.path("../f"), n.path("../out")
	if err := errors.Join(os.WriteFile(f, []byte("new"), 0o644), os.Mkdir(out, 0o755),
		os.WriteFile(filepath.Join(out, "file"), []byte("kept"), 0o644)); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{f, "wakefs:/newdir/", "there is not a directory wakefs:/newdir"},
		{f, "wakefs:/dir/file/", "wakefs:/dir/file is not a directory"},
		{f, n.path("newdir") + "/", "there is not a directory wakefs:/newdir"},
		{"wakefs:/dir/file", out + "/newdir/", "there is not a directory " + out + "/newdir"},
		{"wakefs:/dir/file", out + "/file/", out + "/file is not a directory"},
	} {
		if _, output, code := n.run("cp", c[0], c[1]); code != exitFailed || output != "wakefs: "+c[2]+"\n" {
			t.Errorf("%s to %s: exit code %d: %s", c[0], c[1], code, output)
		}
	}
	n.expect("dir/file", "kept")
	for _, p := range []string{n.path("newdir"), out + "/newdir"} {
		if _, err := os.Lstat(p); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: %v", p, err)
		}
	}
	n.ok("cp", "-r", out, "wakefs:/copy/") // as cp does
	same(t, out, n.path("copy"))
	n.stop()
}

// TestCopyInterrupted checks that an interrupted copy prints one line, and that following its
// advice resumes it.
func TestCopyInterrupted(t *testing.T) {
	n := startNode(t)
	src := n.path("../src")
	if err := os.Mkdir(src, 0o755); err != nil {
		t.Fatal(err)
	}
	for i := range 40 {
		if err := os.WriteFile(filepath.Join(src, fmt.Sprint(i)), bytes.Repeat([]byte{byte(i)}, 8<<20), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ from, to, made string }{
		{src, "wakefs:/copy", n.path("copy")}, {"wakefs:/copy", n.path("../back"), n.path("../back")},
	} {
		var output bytes.Buffer
		cmd := wakefsCommand(t.Context(), "cp", "-r", c.from, c.to, "--data", n.data)
		cmd.Stdout, cmd.Stderr = &output, &output
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		n.eventually("it copies", func() error { _, err := os.Stat(filepath.Join(c.made, "1")); return err })
		if err := errors.Join(cmd.Process.Signal(os.Interrupt)); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err == nil ||
			output.String() != "wakefs: interrupted: run the same command again with -T to resume\n" {
			t.Errorf("%v:\n%s", err, output.String())
		}
		n.ok("cp", "-rT", c.from, c.to)
		same(t, src, c.made)
	}
	n.stop()
}

// TestCopyToFullDisk checks that a file that does not fit is reported once, however many stripes it
// has.
func TestCopyToFullDisk(t *testing.T) {
	testkit.NeedRoot(t) // to mount a small disk
	n, _ := diskNode(t)
	small := n.path("../small")
	if err := errors.Join(os.Mkdir(small, 0o755), unix.Mount("tmpfs", small, "tmpfs", 0, "size=160m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	n.data, n.flags = small+"/data", nil
	n.start()
	t.Cleanup(n.kill) // before the disk goes
	noise := make([]byte, 200<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	if err := os.WriteFile(n.path("../film"), noise, 0o644); err != nil {
		t.Fatal(err)
	}
	_, output, code := n.run("cp", n.path("../film"), "wakefs:/")
	why, rest, _ := strings.Cut(output, "\n")
	if code != exitFailed || !strings.Contains(why, "film: ") || !strings.Contains(why, "no space left") ||
		!strings.HasSuffix(rest, "wakefs: 1 file was not copied\n") {
		t.Errorf("exit code %d:\n%s", code, output)
	}
	if strings.Count(output, "store stripe") > 1 {
		t.Errorf("the error is repeated:\n%s", output)
	}
	if _, err := os.Stat(n.path("film")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a part of the file stays: %v", err)
	}
}

// same compares two trees by the attributes that GNU find lists, and by the files' bytes.
func same(t *testing.T, a, b string) {
	t.Helper()
	list := func(dir string) []byte {
		cmd := exec.Command("sh", "-c",
			`find . -printf '%P %y %m %l %TY%Tm%Td%TH%TM%TS' \( -type f -printf ' %s' -o -true \) -print0 | sort -z`)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return out
	}
	x, y := bytes.Split(list(a), []byte{0}), bytes.Split(list(b), []byte{0})
	for i := range x {
		if i >= len(y) || !bytes.Equal(x[i], y[i]) {
			t.Fatalf("%s differs from %s:\n%.300q\n%.300q", b, a, x[i:min(i+3, len(x))], y[min(i, len(y)):min(i+3, len(y))])
		}
	}
	var want, got bytes.Buffer
	read := func(into *bytes.Buffer, path string) {
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		into.Reset()
		if _, err := into.ReadFrom(f); err != nil {
			t.Fatal(err)
		}
	}
	files := produce(t, a, "find", ".", "-type", "f", "-print0")
	for name := range strings.FieldsFuncSeq(files, func(r rune) bool { return r == 0 }) {
		read(&want, filepath.Join(a, name))
		read(&got, filepath.Join(b, name))
		if !bytes.Equal(want.Bytes(), got.Bytes()) {
			t.Fatalf("%s differs from %s in the content of %q", b, a, name)
		}
	}
}
