package command

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/internal/testhost"
	"github.com/wakefs/wakefs/triggers/wake"
)

func TestProgramSeesWhatIsNamed(t *testing.T) {
	t.Parallel()
	const odd = "/in/-i concat:a|b %d \xff\n.mov"
	w := newWorld(t, map[string]string{"/in/a": "1", "/in/a.txt": "2", "/in/b": "3", odd: "4", "/dir/x/y": "5"})
	if got := w.ok(shell(`cat "$1" "$1.txt" "$2" "$3/x/y"; set /in/*; echo $#`, "/in/a", odd, "/dir")); got != "12453\n" {
		t.Errorf("got %q", got)
	}
	w.ok(shell(`echo new > "$1"; echo beside > /out/deep/other`, "/out/deep/a"))
	if got := w.Read("/out/deep/a") + w.Read("/out/deep/other"); got != "new\nbeside\n" {
		t.Errorf("got %q", got)
	}
	w.ok(shell(`true`, "/unused/a"))
	if _, err := w.Stat("/unused"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a directory was created though nothing was written: %v", err)
	}
	all := shell(`cat b ../dir/x/y`)
	all.Dir, all.Paths = "/in", []string{"/"}
	if got := w.ok(all); got != "35" {
		t.Errorf("got %q", got)
	}
}

func TestProgramIsKeptInItsScope(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	files := map[string]string{
		"/in/mine": "m", "/in/theirs": "t", "/private/key": "k", "/out/theirs": "t", "/triggers/f.go": "f",
	}
	w := newWorld(t, files)
	if err := w.Symlink("/private/key", "/in/mine.link"); err != nil {
		t.Fatal(err)
	}
	for _, script := range []string{
		"cat /in/theirs", "cat /private/key", "cat /in/../private/key", "cat /in/mine.link",
		"ls /in | grep theirs", "ls / | grep private",
		"echo x > /out/theirs", "mv /in/mine /out/theirs", "ln -f /in/mine /out/theirs",
		"mv /in /out/mine", "chmod 777 /in", "rmdir /in", "echo x > /new", "echo x > /private/new",
		"echo x >> /triggers/f.go", "echo x > /triggers/g.go", "rm /triggers/f.go", "mv /triggers/f.go /out/mine",
		"ln /triggers/f.go /out/mine", "chmod 666 /triggers/f.go",
		"ln -s /private/key /out/mine", "ln -s theirs /out/mine",
		"echo true > /out/mine; chmod +x /out/mine; trap 'rm /out/mine' EXIT; /out/mine",
	} {
		w.refused(shell(script, "/in/mine", "/out/mine", "/triggers/f.go"))
	}
	if got := w.Files(); !maps.Equal(got, files) {
		t.Errorf("the files have changed: %q", got)
	}
	if exit := w.refused(shell("cat /in/theirs", "/in/mine")); !slices.Equal(exit.Hidden, []string{"/in/theirs"}) {
		t.Errorf("hidden paths: %q", exit.Hidden)
	}
}

// The kernel follows links itself, and must not follow one that the function could not.
func TestForeignLinkIsNotFollowed(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/private/key": "k", "/in/": ""})
	if err := w.Symlink("/private/key", "/in/link"); err != nil {
		t.Fatal(err)
	}
	spec := shell("cat /in/link")
	spec.Paths = []string{"/"}
	w.ok(spec)
	if err := w.Host.Lchown("/in/link", 1001, 1001); err != nil {
		t.Fatal(err)
	}
	w.refused(spec)
}

func TestCoveredFileIsRefused(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/tmp/a": "1"})
	if _, _, err := w.run(shell(`cat "$1"`, "/tmp/a")); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("got %v", err)
	}
	w.ok(shell(`echo x > "$1"; echo y > "$2/c"`, "/tmp/b", "/tmp"))
	w.refused(shell("echo x > /new", "/tmp"))
	if got := w.Files(); len(got) != 1 {
		t.Errorf("the program's /tmp has reached the file system: %q", got)
	}
}

func TestLargeDirectory(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	files := map[string]string{}
	for i := range 2*pageSize + 500 {
		files[fmt.Sprintf("/dir/%05d", i)] = ""
	}
	w := newWorld(t, files)
	want := slices.Sorted(maps.Keys(files))
	if got := strings.Fields(w.ok(shell(`echo "$1"/*`, "/dir"))); !slices.Equal(got, want) {
		t.Errorf("listed %d of %d names", len(got), len(want))
	}
	w.ok(shell(`rm -r "$1"`, "/dir"))
	if len(w.Files()) != 0 {
		t.Errorf("%d files are left", len(w.Files()))
	}
}

func TestMappedFileIsWrittenBack(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.ok(act("map", "/out"))
	if got := w.Read("/out"); got != strings.Repeat("m", mappedSize) {
		t.Errorf("%d of %d bytes have arrived", strings.Count(got, "m"), mappedSize)
	}
}

func TestFrom(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/in/a": "secret", "/out/old": "", "/victim": "kept"})
	if err := errors.Join(w.Chown("/in/a", 7, 8), w.Chmod("/in/a", 0o640), w.Link("/victim", "/out/linked")); err != nil {
		t.Fatal(err)
	}
	old, _ := w.Stat("/out/old")
	spec := shell(`for f in new old linked; do cat "$1" > "$2/$f"; done; cp "$1" "$2/t"; mv "$2/t" "$2/moved"`, "/in/a", "/out")
	spec.From = []string{"/in/a"}
	w.ok(spec)
	for _, name := range []string{"/out/new", "/out/old", "/out/linked", "/out/moved"} {
		info, err := w.Stat(name)
		if err != nil || info.UID() != 7 || info.GID() != 8 || info.Mode() != 0o640 || w.Read(name) != "secret" {
			t.Errorf("%s: %+v, %v", name, info, err)
		}
		if info.Ino() == old.Ino() {
			t.Error("a file that others could have open was written")
		}
	}
	if got := w.Read("/victim"); got != "kept" {
		t.Errorf("the result was written through a hard link: %q", got)
	}
}

func TestFromCoversFoldersAndLinks(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/in/a": "secret"})
	if err := errors.Join(w.Chown("/in/a", 7, 8), w.Chmod("/in/a", 0o640)); err != nil {
		t.Fatal(err)
	}
	spec := shell(`mkdir -p "$1/sub"; cd "$1/sub"; echo > f; ln f hard; ln -s f soft`, "/shared/a")
	spec.From = []string{"/in/a"}
	w.ok(spec)
	for name, want := range map[string]string{
		"/shared": "1000 drwxr-xr-x", "/shared/a": "7 drwxr-x---", "/shared/a/sub": "7 drwxr-x---",
		"/shared/a/sub/hard": "7 -rw-r-----", "/shared/a/sub/soft": "7 Lrwxrwxrwx",
	} {
		info, err := w.Lstat(name)
		if got := fmt.Sprint(info.UID(), info.Mode()); err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", name, got, err, want)
		}
	}
}

// Whatever a user calls an upload, its name and that of its result show nothing that the user
// cannot read.
func TestNameImpliesNoPrivateFile(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const ada, bob = 1001, 1002
	w := newWorld(t, nil)
	put := func(name string, uid uint32, mode fs.FileMode) {
		if err := errors.Join(w.WriteFile(name, []byte(name)), w.Chown(name, uid, uid), w.Chmod(name, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"/in/pay1.png", "/in/pay1_files/key", "/out/pay1.txt", "/db/x-wal"} {
		put(name, bob, 0o600)
	}
	put("/in/pay1.public", bob, 0o644)
	put("/in/pay1.own", ada, 0o600)
	put("/closed/pay1.txt", 0, 0o644)
	put("/db/x", 0, 0o600)
	put("/db/x-journal", 0, 0o600)
	if err := w.Chmod("/closed", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, upload := range []string{"/in/pay%d.png", "/in/pay1.png[0]", "/in/pay1", "/in/pay%d"} {
		put(upload, ada, 0o644)
		for _, file := range []string{"/in/pay1.png", "/in/pay1_files/key", "/out/pay1.txt", "/closed/pay1.txt"} {
			w.refused(shell("cat "+file, upload, "/out/pay1", "/closed/pay1"))
		}
	}
	w.ok(shell("cat /in/pay1.public /in/pay1.own /db/x-journal", "/in/pay1", "/db/x"))
	w.ok(shell(`cat "$2"`, "/in/pay1", "/in/pay1.png"))
	w.refused(shell("echo > /db/x-wal", "/in/pay1", "/db/x"))
	w.ok(shell("echo new >> /out/pay1.txt", "/in/pay1", "/out/pay1"))
	if got := w.Read("/out/pay1.txt"); got != "new\n" {
		t.Errorf("the replaced result: %q", got)
	}
}

// faultyHost has files that cannot be read, or not be closed.
type faultyHost struct {
	*testhost.Host
	read, close error
}

type faultyFile struct {
	wake.HostFile
	h *faultyHost
}

func (h *faultyHost) OpenForProgram(p string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	f, a, err := h.Host.Open(p, flag, perm)
	return faultyFile{f, h}, a, err
}

func (f faultyFile) ReadAt([]byte, int64) (int, error) { return 0, f.h.read }
func (f faultyFile) Close() error                      { return f.h.close }

// A program that overlooks an error must not succeed with half a result.
func TestLostDataFailsTheCommand(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/a": "data"})
	w.call.Host = &faultyHost{Host: testhost.Of(w.Host), read: wake.ErrIO}
	if _, _, err := w.run(shell(`cat "$1" || true`, "/a")); !errors.Is(err, wake.ErrIO) {
		t.Errorf("after a failed read: %v", err)
	}
	w.call.Host = &faultyHost{Host: testhost.Of(w.Host), close: wake.ErrNoSpace}
	if _, _, err := w.run(shell(`echo x > "$1"`, "/b")); !errors.Is(err, wake.ErrNoSpace) {
		t.Errorf("after a failed close: %v", err)
	}
	w.call.Host, w.meter.maxWritten = testhost.Of(w.Host), 1<<20
	if _, _, err := w.run(shell(`cat /dev/zero > "$1"; sleep 1000`, "/c")); err != errOverBudget {
		t.Errorf("beyond the budget: %v", err)
	}
	if n := len(w.Read("/c")); n > 1<<20 {
		t.Errorf("%d bytes were written", n)
	}
}

// writeOnlyHost has files that may be written, but not read.
type writeOnlyHost struct{ *testhost.Host }

func (h writeOnlyHost) OpenForProgram(p string, flag wake.OpenFlag, perm fs.FileMode) (wake.HostFile, wake.Attr, error) {
	if flag&wake.OpenRead != 0 {
		return nil, wake.Attr{}, fs.ErrPermission
	}
	return h.Host.Open(p, flag, perm)
}

func TestAppendToUnreadableFile(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/log": "one\n"})
	w.call.Host = writeOnlyHost{testhost.Of(w.Host)}
	w.ok(shell(`echo two >> "$1" && echo three >> "$1"`, "/log"))
	got := w.Read("/log")
	if got != "one\ntwo\nthree\n" {
		t.Errorf("the file has %q", got)
	}
}

func TestAppendLoopKeepsItsFileOpen(t *testing.T) {
	t.Parallel()
	w := newWorld(t, map[string]string{"/out/old": "old\n"})
	w.ok(shell(`cd "$1"
		for i in $(seq 200); do echo $i >> a; echo $i >> old; echo $i >> gone; done
		mv a b; rm gone; chmod 400 old; echo end >> b`, "/out"))

	if lines := strings.Fields(w.Read("/out/b")); len(lines) != 201 || lines[200] != "end" {
		t.Errorf("b has %q", lines)
	}
	info, err := w.Stat("/out/old")
	if lines := strings.Fields(w.Read("/out/old")); len(lines) != 201 || err != nil || info.Mode() != 0o400 {
		t.Errorf("old has %q: %v, %v", lines, info, err)
	}
	if w.meter.ops > 100 {
		t.Errorf("it took %d operations", w.meter.ops)
	}
}
