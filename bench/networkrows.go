package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/bench/sqliteload"
)

// networkRow is one workload of the step network. It checks what it reads.
type networkRow struct {
	name  string // for --network-rows
	title string
	trips goal // sequential round trips for each operation
	run   func(*testbed, context.Context) error
}

var networkRows = []networkRow{
	{"create", "new files of 4 KiB", goal{atMost, 2.05}, (*testbed).create},
	{"create-16", "new files of 4 KiB, by 16 threads in one folder", goal{}, (*testbed).createInParallel},
	{"create-function", "new files of 4 KiB that wake a function", goal{}, (*testbed).createForFunction},
	{"untar", "files by tar", goal{}, (*testbed).untar},
	{"rm", "files of a cold rm -rf", goal{}, (*testbed).removeTree},
	{"grep", "files of a cold grep -r", goal{atMost, 0.3}, (*testbed).grep},
	{"ls", "files of a cold ls -lR", goal{atMost, 0.06}, (*testbed).list},
	{"rsync", "files by rsync", goal{atMost, 5.5}, (*testbed).rsync},
	{"cp", "files by cp -a within the mount", goal{}, (*testbed).copyWithin},
	{"append", "lines appended by a shell's >>", goal{}, (*testbed).appendLines},
	{"sqlite-wal", "SQLite transactions, WAL", goal{atMost, 2}, (*testbed).sqliteWAL},
	{"sqlite-delete", "SQLite transactions, rollback journal", goal{atMost, 12}, (*testbed).sqliteDelete},
	{"sqlite-scan", "SQLite queries over a table of 10 MB", goal{atMost, 43}, (*testbed).scanTable},
	{"sqlite-key", "SQLite queries by key", goal{}, (*testbed).lookUp},
	{"writable", "MiB read in pages, from a file that is open for writing", goal{atMost, 1}, (*testbed).readWhileWritable},
	{"mapped", "MiB read through a writable mapping", goal{}, (*testbed).readMapped},
	{"log", "reads of a log", goal{}, (*testbed).rereadLog},
	{"turns", "turns of two mounts at a lock", goal{}, (*testbed).takeTurns},
	{"random-cold", "random reads, cold", goal{atMost, 1.05}, (*testbed).readCold},
	{"random-again", "random reads, after a remount", goal{}, (*testbed).readAgain},
	{"random-cached", "random reads, after a remount with --cache", goal{atMost, 0.05}, (*testbed).readCached},
	{"read", "MiB read, cold", goal{}, (*testbed).read},
	{"write", "MiB written", goal{}, (*testbed).write},
	{"beside-download", "reading 100 KiB beside a download, on 20 Mbit/s", goal{}, (*testbed).readBesideDownload},
	{"beside-upload", "reading 100 KiB beside an upload, on 20 Mbit/s", goal{}, (*testbed).readBesideUpload},
}

// ownRows need what only wakefs has.
var ownRows = []string{"create-function", "turns", "random-cached"}

func networkRowNames() (names []string) {
	for _, row := range networkRows {
		names = append(names, row.name)
	}
	return names
}

func (t *testbed) create(ctx context.Context) error { return t.createFiles(ctx, 1, goal{atMost, 2.1}) }

func (t *testbed) createInParallel(ctx context.Context) error {
	return t.createFiles(ctx, 16, goal{atMost, 1.15})
}

func (t *testbed) createForFunction(ctx context.Context) error {
	const name = "trivial"
	script := strings.Replace(trivialScript, "/trivial-in/*", "/"+t.row.name+"-*/*", 1)
	if _, err := t.nodes[0].deploy(ctx, name, script); err != nil {
		return err
	}
	return errors.Join(t.createFiles(ctx, 1, goal{atMost, 2.1}), t.nodes[0].remove(ctx, name))
}

// createFiles makes small files in one folder. entries is the goal for each.
func (t *testbed) createFiles(ctx context.Context, threads int, entries goal) error {
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	n := t.scaled(t.sizes.network.files)
	caused, err := t.measure(ctx, n, func() error {
		return parallel(ctx, threads, n, func(i int) error { return createSmall(fileName(dir, i), i, false) })
	})
	if err != nil {
		return err
	}
	t.recordEntries(caused, n, entries)
	return parallel(ctx, 8, n, func(i int) error { return readSmall(fileName(dir, i), i) })
}

func (t *testbed) grep(ctx context.Context) error {
	return t.walk(ctx, func(line string) string { return line }, "grep", "-rac", "e", ".")
}

func (t *testbed) list(ctx context.Context) error {
	sizeAndName := func(line string) string {
		fields := strings.Fields(line)
		if !strings.HasPrefix(line, "-") {
			return ""
		}
		return fields[4] + " " + fields[len(fields)-1]
	}
	return t.walk(ctx, sizeAndName, "ls", "-lR", ".")
}

// walk runs a command in a source tree on a new mount. Its output must equal that in a local copy,
// apart from the order of the lines and from what essence removes from each.
func (t *testbed) walk(ctx context.Context, essence func(string) string, command ...string) error {
	local, files, err := t.sources(ctx, t.sizes.network.tree)
	if err != nil {
		return err
	}
	tree, err := t.input("tree", func(path string) error { return os.CopyFS(path, os.DirFS(local)) })
	if err != nil {
		return err
	}
	lines := func(dir string) ([]string, error) {
		out, err := runIn(ctx, dir, command...)
		var list []string
		for line := range strings.Lines(out) {
			list = append(list, essence(line))
		}
		slices.Sort(list)
		return list, err
	}
	want, err := lines(local)
	if err != nil {
		return err
	}
	if err := t.remount(ctx); err != nil {
		return err
	}
	var got []string
	_, err = t.measure(ctx, files, func() (err error) {
		got, err = lines(tree)
		return err
	})
	if err == nil && !slices.Equal(got, want) {
		return fmt.Errorf("%s prints something else on the mount than in a local copy", command[0])
	}
	return err
}

func (t *testbed) rsync(ctx context.Context) error {
	local, files, err := t.sources(ctx, t.sizes.network.copied)
	if err != nil {
		return err
	}
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	caused, err := t.measure(ctx, files, func() error {
		_, err := runIn(ctx, local, "rsync", "-a", "./", dir)
		return err
	})
	if err != nil {
		return err
	}
	t.recordEntries(caused, files, goal{})
	_, err = runIn(ctx, local, "diff", "-r", ".", dir)
	return err
}

func (t *testbed) copyWithin(ctx context.Context) error {
	local, files, err := t.sources(ctx, t.sizes.network.copied)
	if err != nil {
		return err
	}
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(dir, "original"), os.DirFS(local)); err != nil {
		return err
	}

	caused, err := t.measure(ctx, files, func() error {
		_, err := runIn(ctx, dir, "cp", "-a", "original", "copy")
		return err
	})
	if err != nil {
		return err
	}
	t.recordEntries(caused, files, goal{})
	_, err = runIn(ctx, dir, "diff", "-r", local, "copy")
	return err
}

func (t *testbed) appendLines(ctx context.Context) error {
	dir, err := t.scratch()
	if err != nil {
		return err
	}

	n := t.scaled(t.sizes.network.files)
	_, err = t.measure(ctx, n, func() error {
		_, err := runIn(ctx, dir, "sh", "-ec", fmt.Sprintf("for _ in $(seq %d); do echo line >>log; done", n))
		return err
	})
	if err != nil {
		return err
	}

	got, err := os.ReadFile(filepath.Join(dir, "log"))
	if err == nil && string(got) != strings.Repeat("line\n", n) {
		return fmt.Errorf("the log in %s is not what was written", dir)
	}
	return err
}

func (t *testbed) untar(ctx context.Context) error {
	local, files, err := t.sources(ctx, t.scaled(t.sizes.network.files))
	if err != nil {
		return err
	}
	if _, err := runIn(ctx, local, "tar", "--sort=name", "-cf", local+".tar", "."); err != nil {
		return err
	}
	dir, err := t.scratch()
	if err != nil {
		return err
	}

	_, err = t.measure(ctx, files, func() error {
		_, err := runIn(ctx, dir, "tar", "-xf", local+".tar")
		return err
	})
	if err == nil {
		_, err = runIn(ctx, local, "diff", "-r", ".", dir)
	}
	return err
}

func (t *testbed) removeTree(ctx context.Context) error {
	local, files, err := t.sources(ctx, t.scaled(t.sizes.network.files))
	if err != nil {
		return err
	}
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	if err := errors.Join(os.CopyFS(dir, os.DirFS(local)), t.remount(ctx)); err != nil {
		return err
	}

	_, err = t.measure(ctx, files, func() error {
		_, err := runIn(ctx, ".", "rm", "-r", dir)
		return err
	})
	return err
}

// runIn runs a command in a directory, and returns its output. The shell enters the directory,
// because Go's fork could hold up this process, and thus the network that the mount waits for.
func runIn(ctx context.Context, dir string, command ...string) (string, error) {
	args := append([]string{"-c", `cd "$0" && exec "$@"`, dir}, command...)
	cmd := exec.CommandContext(ctx, "sh", args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %.500s", command[0], err, out)
	}
	return string(out), nil
}

// sourcePackages are the parts of Go's source that make the tree.
var sourcePackages = strings.Fields(
	"archive bufio bytes compress container context database encoding errors flag fmt hash html io log math mime net os")

// sources returns a local directory with the first files of sourcePackages, and their number.
func (t *testbed) sources(ctx context.Context, most int) (dir string, files int, err error) {
	root, err := runIn(ctx, ".", "go", "env", "GOROOT")
	if err != nil {
		return "", 0, err
	}
	source := os.DirFS(filepath.Join(strings.TrimSpace(root), "src"))
	if dir, err = os.MkdirTemp(t.dir, "sources-"); err != nil {
		return "", 0, err
	}
	copyEntry := func(path string, d iofs.DirEntry, err error) error {
		if err != nil || files == most {
			return err
		}
		if d.IsDir() {
			return os.Mkdir(filepath.Join(dir, path), 0o755)
		}
		content, err := iofs.ReadFile(source, path)
		if err != nil {
			return err
		}
		files++
		return os.WriteFile(filepath.Join(dir, path), content, 0o644)
	}
	for _, name := range sourcePackages {
		if err := iofs.WalkDir(source, name, copyEntry); err != nil {
			return "", 0, err
		}
	}
	return dir, files, nil
}

func (t *testbed) sqliteWAL(ctx context.Context) error {
	return t.sqlite(ctx, "WAL", t.scaled(t.sizes.network.transactions))
}

func (t *testbed) sqliteDelete(ctx context.Context) error {
	return t.sqlite(ctx, "DELETE", t.scaled(t.sizes.network.transactions/2))
}

func (t *testbed) sqlite(ctx context.Context, journal string, n int) error {
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	return sqliteload.MeasureInserts(ctx, filepath.Join(dir, "bench.db"), journal, n, func(inserts func() error) error {
		_, err := t.measure(ctx, n, inserts)
		return err
	})
}

// takeTurns lets two mounts increment a counter in a file alternately, each under a lock.
func (t *testbed) takeTurns(ctx context.Context) (err error) {
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	name := filepath.Join(filepath.Base(dir), "counter")
	if err := create(filepath.Join(t.mount.mount, name), make([]byte, 8), true); err != nil {
		return err
	}
	second, err := t.newMount(ctx, 1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{second})) }()
	var files []*os.File
	for _, m := range []*node{t.mount, second} {
		f, err := os.OpenFile(filepath.Join(m.mount, name), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer f.Close() // each unlock has reported the errors of its writes
		files = append(files, f)
	}
	n := t.scaled(t.sizes.network.turns)
	_, err = t.measure(ctx, n, func() error {
		return parallel(ctx, 1, n, func(i int) error { return increment(files[i%2], uint64(i)) })
	})
	return err
}

// increment adds one to the counter in a file, under a lock. The counter must have the given value.
func increment(f *os.File, want uint64) error {
	if err := setLock(f, unix.F_WRLCK); err != nil {
		return err
	}
	counter := make([]byte, 8)
	if _, err := f.ReadAt(counter, 0); err != nil {
		return err
	}
	if got := binary.BigEndian.Uint64(counter); got != want {
		return fmt.Errorf("the counter in %s is %d; must be %d", f.Name(), got, want)
	}
	binary.BigEndian.PutUint64(counter, want+1)
	if _, err := f.WriteAt(counter, 0); err != nil {
		return err
	}
	return setLock(f, unix.F_UNLCK)
}

func setLock(f *os.File, kind int16) error {
	for {
		err := unix.FcntlFlock(f.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: kind})
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

func (t *testbed) readCold(ctx context.Context) error { return t.readRandomly(ctx, false) }

func (t *testbed) readAgain(ctx context.Context) error { return t.readRandomly(ctx, true) }

func (t *testbed) readCached(ctx context.Context) error {
	cache, err := os.MkdirTemp(t.dir, "cache-")
	if err != nil {
		return err
	}
	flags := t.mount.more
	t.mount.more = slices.Concat(flags, []string{"--cache", cache})
	err = t.readRandomly(ctx, true)
	t.mount.more = flags
	return errors.Join(err, t.remount(ctx), os.RemoveAll(cache))
}

// readRandomly reads pages of a large file on a new mount. With again, an earlier mount has read
// them across a short link.
func (t *testbed) readRandomly(ctx context.Context, again bool) error {
	size := t.sizes.network.large
	path, err := t.input("large", func(path string) error { return writeStream(ctx, path, size) })
	if err != nil {
		return err
	}
	pages := rand.New(rand.NewPCG(5, 6)).Perm(int(size / page))[:t.sizes.network.reads]
	if again {
		if err := t.remount(ctx); err != nil {
			return err
		}
		t.net.Set(t.shape(time.Millisecond))
		err := readPages(path, os.O_RDONLY, pages)
		t.net.Reset()
		if err != nil {
			return err
		}
	}
	if err := t.restartMount(ctx, again); err != nil {
		return err
	}
	pages = pages[:t.scaled(len(pages))]
	_, err = t.measure(ctx, len(pages), func() error { return readPages(path, os.O_RDONLY, pages) })
	return err
}

// readPages reads and checks pages of a file that writeStream has written.
func readPages(path string, flag int, pages []int) error {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	got := make([]byte, page)
	chunk := noise(1, streamChunk)
	for _, p := range pages {
		off := int64(p) * page
		if _, err := f.ReadAt(got, off); err != nil {
			return err
		}
		stamp(chunk, off/streamChunk)
		if !bytes.Equal(got, chunk[off%streamChunk:][:page]) {
			return fmt.Errorf("%s: page %d is not what was written", path, p)
		}
	}
	return nil
}

func (t *testbed) read(ctx context.Context) error {
	size := t.sizes.network.large
	path, err := t.input("large", func(path string) error { return writeStream(ctx, path, size) })
	if err != nil {
		return err
	}
	if err := t.remount(ctx); err != nil {
		return err
	}
	caused, err := t.measure(ctx, int(size>>20), func() error { return readStream(ctx, path, size) })
	if err != nil {
		return err
	}
	t.record(", bytes received per byte", forEach, goal{atMost, 1.05}, float64(caused.Received)/float64(size))
	return nil
}

func (t *testbed) write(ctx context.Context) error {
	dir, err := t.scratch()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, "stream")
	size := t.sizes.network.large
	caused, err := t.measure(ctx, int(size>>20), func() error { return writeStream(ctx, path, size) })
	if err != nil {
		return err
	}
	t.record(", bytes sent per byte", forEach, goal{atMost, 1.05}, float64(caused.Sent)/float64(size))
	if t.peer == nil {
		t.record(", bytes among the nodes per byte", forEach, goal{}, float64(caused.AmongServers)/float64(size))
	}
	if err := t.remount(ctx); err != nil {
		return err
	}
	return errors.Join(readStream(ctx, path, size), os.Remove(path))
}
