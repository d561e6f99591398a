package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestRestoreAfterOlderMetadata does what the status advises for an older data directory, after a
// crash and a restart that must not count as accepting it.
func TestRestoreAfterOlderMetadata(t *testing.T) {
	n, _ := diskNode(t)
	n.start()
	n.stop()
	saved := n.dir + "/saved"
	if err := os.CopyFS(saved, os.DirFS(n.data)); err != nil {
		t.Fatal(err)
	}
	n.start()
	late := strings.Fields("a b c d e f g h i j")
	for _, name := range late {
		n.write(name, block(name))
	}
	n.stop()
	mustMove(t, n.data, n.dir+"/newer")
	mustMove(t, saved, n.data)
	isOld := func(p admin.Problem) bool { return p.Kind == admin.ProblemMetadataOld }
	n.start()
	n.kill()
	n.start()
	n.stop()
	n.start()
	if problems := n.status().Problems; !slices.ContainsFunc(problems, isOld) {
		t.Errorf("after a crash and a restart, the problems are %v", problems)
	}
	n.stop()
	mustMove(t, n.data+"/meta", n.data+"/meta.old")
	n.ok("restore")
	n.start()
	for _, name := range late {
		n.expect(name, block(name))
	}
	if problems := n.status().Problems; slices.ContainsFunc(problems, isOld) {
		t.Errorf("after the restore, the problems are %v", problems)
	}
}

func TestRestoreFromDisksInUseChangesNothing(t *testing.T) {
	n, _ := diskNode(t)
	n.start()
	n.stop() // it leaves a copy of the metadata
	n.start()
	n.write("late", block("late"))

	data := n.dir + "/new"
	restore := append([]string{"restore", "--data", data}, n.flags...)
	if _, stderr, code := runWakefs(t, restore...); code == exitOK || !strings.Contains(stderr, "a node is using the disk") {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	n.stop()
	if _, stderr, code := runWakefs(t, restore...); code != exitOK {
		t.Fatalf("the repeated restore exits with %d: %s", code, stderr)
	}

	n.data = data
	n.start()
	n.expect("late", block("late"))
}

// TestRestoreOntoUnknownDisks gives a backup with disks that it does not know: those of another
// file system, and one that was added later.
func TestRestoreOntoUnknownDisks(t *testing.T) {
	other, foreign := diskNode(t)
	other.start()
	other.stop()
	n := newNode(t)
	first, second, backup := n.dir+"/first", n.dir+"/second", n.dir+"/backup"
	n.flags = []string{"--disk", first}
	n.start()
	n.write("file", block("file"))
	n.ok("backup", backup)
	n.ok("disk", "add", second)
	n.stop()
	mustMove(t, n.data, n.dir+"/lost")
	for want, args := range map[string][]string{
		"belongs to file system":        {"--disk", foreign[0], "--lost", "1"},
		"knows none of the given disks": {"--disk", second},
	} {
		out, stderr, code := n.run(append([]string{"restore", backup}, args...)...)
		if code != exitFailed || !strings.Contains(stderr, want) {
			t.Errorf("restore %q: exit %d, and it does not say %q:\n%s%s", args, code, want, out, stderr)
		}
	}
	if out := n.ok("restore", backup, "--disk", second, "--lost", "1"); !strings.Contains(out, `"/file"`) {
		t.Errorf("restore does not name the file:\n%s", out)
	}
}

// TestDiskOnOwnMount offers the node a folder of its own mount under another path.
func TestDiskOnOwnMount(t *testing.T) {
	testkit.NeedRoot(t) // for a bind mount
	n := startNode(t)
	bound := n.dir + "/bound"
	for _, dir := range []string{n.path("folder"), bound} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := syscall.Mount(n.path("folder"), bound, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := syscall.Unmount(bound, syscall.MNT_FORCE|syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	}()
	for _, path := range []string{bound, bound + "/missing"} {
		if _, stderr, code := n.run("disk", "add", path); code == exitOK || !strings.Contains(stderr, "is on the wakefs") {
			t.Fatalf("disk add %s: exit %d, %s", path, code, stderr)
		}
	}
}

// TestRestoreNamesTheCopySetAside undoes the restore of an old backup by the steps that a second
// restore prints.
func TestRestoreNamesTheCopySetAside(t *testing.T) {
	n, _ := diskNode(t)
	backup := n.dir + "/backup"
	n.start()
	n.ok("backup", backup)
	late := strings.Fields("a b c d e f g h i j")
	for _, name := range late {
		n.write(name, block(name))
	}
	n.stop()
	mustMove(t, n.data+"/meta", n.dir+"/meta.lost")
	n.ok("restore", backup)
	n.start()
	n.stop()
	mustMove(t, n.data+"/meta", n.dir+"/meta.old")
	out := n.ok("restore")
	if !strings.Contains(out, ".ahead") || strings.Contains(out, "no data was written") {
		t.Fatalf("restore passes over the copy that was set aside:\n%s", out)
	}
	for i, line := range strings.Split(out, "\n") {
		if strings.HasPrefix(line, "    /") {
			mustMove(t, strings.TrimSpace(line), fmt.Sprint(n.dir, "/moved", i))
		}
	}
	n.ok("restore")
	n.start()
	for _, name := range late {
		n.expect(name, block(name))
	}
}

// A machine without any of the old disks takes the place of the old node, also if it does not
// listen.
func TestRestoreWithoutDisksLeavesOneNode(t *testing.T) {
	old := startNode(t, "--listen", testkit.Addr(t))
	backup := old.dir + "/backup"
	old.addToken("--all-files")
	old.ok("backup", backup)
	old.stop()

	for _, flags := range [][]string{nil, {"--listen", testkit.Addr(t)}} {
		n := newNode(t, flags...)
		n.ok("restore", backup, "--lost", "3")
		n.start()
		if nodes := jsonOf[[]admin.Node](n, "node", "list"); len(nodes) != 1 {
			t.Errorf("with the flags %q, the nodes are %+v", flags, nodes)
		}
		n.stop()
	}
}

func TestCrashesLeaveNoSessions(t *testing.T) {
	n := startNode(t)
	n.ok("function", "wait")
	n.kill()
	n.start()
	n.ok("function", "wait")

	names := slices.Sorted(slices.Values(n.status().Sessions))
	if len(names) == 0 || len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Errorf("the sessions are %q", names)
	}
}
