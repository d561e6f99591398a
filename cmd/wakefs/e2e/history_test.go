package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// history returns what `wakefs history` knows.
func (n *testNode) history() (h admin.History) {
	n.t.Helper()
	if err := json.Unmarshal([]byte(n.ok("history", "--json")), &h); err != nil {
		n.t.Fatal(err)
	}
	return h
}

// shellAs runs a command line in the mount as a user, and returns its output.
func (n *testNode) shellAs(uid uint32, line string) (string, error) {
	cmd := exec.Command("sh", "-ec", `cd "$0"; `+line, n.mnt)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	if uid != uint32(os.Geteuid()) {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// prints runs a command line in the mount, which must succeed with this output.
func (n *testNode) prints(line, want string) {
	n.t.Helper()
	if out, err := n.shellAs(uint32(os.Geteuid()), line); err != nil || out != want {
		n.t.Fatalf("%s: %v\n%.2000s\nwant\n%s", line, err, out, want)
	}
}

// refuses runs a command line in the mount, which must fail with this reason.
func (n *testNode) refuses(uid uint32, line, reason string) {
	n.t.Helper()
	if out, err := n.shellAs(uid, line); err == nil || !strings.Contains(out, reason) {
		n.t.Errorf("%s: %v\n%s\nwant %q", line, err, out, reason)
	}
}

func randomText(seed byte, size int) string {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}

// TestSnapshots takes a snapshot, destroys the tree, and brings it back, on two mounts and across a
// restart and a restore of the metadata.
func TestSnapshots(t *testing.T) {
	me := uint32(os.Geteuid())
	n := startNode(t)
	n.write("p/big", randomText(1, 5<<20))
	n.write("p/sub/small", "small")
	n.prints("ln p/big p/link; ln -s sub/small p/symlink; chmod 640 p/sub/small; cp -a p ../want", "")
	if err := unix.Setxattr(n.path("p/big"), "user.k", []byte("v"), 0); err != nil {
		t.Fatal(err)
	}
	n.ok("snapshot", "add", "before")
	n.prints("echo more >> p/sub/small; rm -r p; ls .past; find . -path ./triggers -prune -o -print",
		"before\ndeleted\n.\n")
	for _, line := range []string{"echo x >> big", "rm big", "touch new", "chmod 600 big", "mv big other", "ln big ../../../big"} {
		n.refuses(me, "cd .past/before/p; "+line, "Read-only file system")
	}
	for name, want := range map[string]string{"before": "already exists", "deleted": "already exists", "a/b": "slash"} {
		if _, stderr, code := n.run("snapshot", "add", name); code != exitFailed || !strings.Contains(stderr, want) {
			t.Errorf("a snapshot named %s: exit %d, %s", name, code, stderr)
		}
	}
	other := n.mount()
	other.prints("diff -r --no-dereference .past/before/p "+n.dir+"/want", "")
	other.stop()

	stripes := n.status().Stripes
	n.prints("cp -a .past/before/p .; sync; diff -r --no-dereference p ../want; stat -c '%h %a' p/big p/sub/small",
		"2 644\n1 640\n")
	if value := make([]byte, 1); !hasXattr(n.path("p/big"), "user.k", value) || string(value) != "v" {
		t.Errorf("the attribute is %q", value)
	}
	if now := n.status().Stripes; now != stripes {
		t.Errorf("copying from the snapshot made %d stripes of %d", now, stripes)
	}
	n.prints("rm -r p", "")
	n.eventually("only the snapshot keeps the data", func() error {
		if h := n.history(); h.Data != 5<<20 || h.Reclaimable != 0 || len(h.Largest) == 0 || h.Largest[0].Bytes != 5<<20 {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})

	backup := n.dir + "/backup"
	n.ok("backup", backup)
	n.stop()
	if err := os.RemoveAll(n.data + "/meta"); err != nil {
		t.Fatal(err)
	}
	n.ok("restore", backup)
	n.start()
	n.prints("diff -r --no-dereference .past/before/p ../want", "")
	n.ok("fsck")
	n.ok("snapshot", "remove", "before")
	n.says(exitUsage, []string{"history", "off"}, "deletes the trash for good", "--yes")
	n.ok("history", "off", "--yes") // the trash has the files too
	n.eventually("the data is freed", func() error {
		if st := n.status(); st.Stripes != st.Dead {
			return fmt.Errorf("%d of %d stripes are dead", st.Dead, st.Stripes)
		}
		return nil
	})
	n.ok("fsck")
}

// TestSnapshotsByMkdir takes and removes snapshots with mkdir and rmdir in .past, on two mounts.
func TestSnapshotsByMkdir(t *testing.T) {
	testkit.NeedRoot(t) // only root may change .past
	n := startNode(t)
	n.write("p/small", "small")
	n.ok("snapshot", "add", "before")

	n.prints("echo more >> p/small; mkdir .past/later; rm -r p; ls .past", "before\ndeleted\nlater\n")
	n.prints("cat .past/later/p/small; rmdir .past/later; ls .past", "smallmore\nbefore\ndeleted\n")

	other := n.mount()
	other.prints("cat .past/before/p/small; mkdir .past/theirs", "small")
	n.prints("ls .past; rmdir .past/theirs", "before\ndeleted\ntheirs\n")
	other.refuses(0, "ls .past/theirs", "No such file")
}

func hasXattr(path, name string, value []byte) bool {
	_, err := unix.Getxattr(path, name, value)
	return err == nil
}

// TestPastPermissions checks that an ordinary user needs the permissions of then and of now.
func TestPastPermissions(t *testing.T) {
	testkit.NeedRoot(t)
	const user, denied = 4321, "Permission denied"
	n := startNode(t, "--suid")
	n.ok("history", "on", "--min-age", "0s")
	n.prints(`chmod 755 ..; mkdir open closes opens; chmod 700 opens
		for f in open/public open/saved open/moved open/closes open/opens closes/f opens/f opens/gone; do echo $f > $f; done
		chmod 600 open/opens; cp /bin/sh open/program; chmod 4755 open/program; mkdir .past/s; rm opens/gone
		chmod 644 open/opens; chmod 600 open/closes; chmod 700 closes; chmod 755 opens; rm opens/f
		chmod 600 open/saved; sed -i s/open/shut/ open/saved; mv open/moved closes/
		cat .past/s/closes/f .past/s/open/closes; stat -c %a .past/s/open/closes .past/s/open/program`,
		"closes/f\nopen/closes\n644\n755\n")
	if out, err := n.shellAs(user, "cat .past/s/open/public .past/deleted/opens/f"); out != "open/public\nopens/f\n" {
		t.Errorf("%s%v", out, err)
	}
	for _, line := range []string{
		"cat .past/s/open/closes", "cat .past/s/open/opens", "cat .past/s/closes/f", "ls .past/s/closes",
		"cat .past/s/opens/f", "cat .past/s/open/saved", "cat .past/s/open/moved", "mkdir .past/mine", "rmdir .past/s",
		"ls .past/deleted/opens~*", // the folder as it was while it was private
	} {
		n.refuses(user, line, denied)
	}
}

// TestTrash deletes and overwrites files, finds them in the trash and in automatic snapshots, and
// makes history forget one.
func TestTrash(t *testing.T) {
	n := startNode(t, "--snapshot-every", "1s")
	n.ok("history", "on", "--min-age", "0s")
	n.prints(`mkdir -p home/ada/empty cache; echo one > home/ada/a; echo secret > home/ada/key; echo junk > cache/c`, "")
	n.eventually("an automatic snapshot has the files", func() error {
		if found, _ := filepath.Glob(n.path(".past/2*/cache/c")); len(found) == 0 {
			return errors.New("none has")
		}
		return nil
	})
	setFlags(t, n.path("cache"), unix.STATX_ATTR_NODUMP)
	n.prints(`rm -r home cache; cd .past/deleted; find . | sort; cat home/ada/a`,
		".\n./home\n./home/ada\n./home/ada/a\n./home/ada/empty\n./home/ada/key\none\n")
	n.says(exitUsage, []string{"history", "remove", n.mnt + "/"}, "--yes")
	n.says(exitOK, []string{"history", "remove", "/home/ada/key", "--dry-run"}, "/home/ada/key\n", "would remove 1 file")
	n.prints("cat .past/deleted/home/ada/key", "secret\n")
	if out := n.ok("history", "remove", n.path("home/ada/key")); !strings.Contains(out, "1 file ") {
		t.Errorf("forget says %q", out)
	}
	n.prints(`find .past -name key; cp -a .past/deleted/home .; ls home/ada`, "a\nempty\n")
	if _, stderr, code := n.run("history", "remove", "/never"); code != exitFailed || !strings.Contains(stderr, "no file") {
		t.Errorf("forgetting what never was: exit %d, %s", code, stderr)
	}
	n.ok("fsck")
	n.ok("snapshot", "add", "mine")
	n.ok("history", "off", "--yes")
	n.eventually("only the named snapshot is left", func() error {
		if h := n.history(); h.State != "off" || h.Named != 1 || h.Automatic != 0 || h.UndoRecords != 0 {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
	n.prints("rm home/ada/a; ls .past/deleted; cat .past/mine/home/ada/a", "one\n")
}

// setFlags is chattr.
func setFlags(t *testing.T, path string, flags int) {
	f, err := os.Open(path)
	if err == nil {
		err = errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestFunctionCopiesFromThePast has a function change a file, and then copy its former content from
// a snapshot, which must store nothing.
func TestFunctionCopiesFromThePast(t *testing.T) {
	n := startNode(t)
	old := randomText(2, 3<<20)
	n.write("data", old)
	n.ok("snapshot", "add", "s")
	n.deploy("back", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /go

func Handle(ctx *wake.Context, ev wake.Event) error {
	if _, err := ctx.Copy("/data", "/present"); err != nil {
		return err
	}
	if err := ctx.WriteFile("/data", []byte("new")); err != nil {
		return err
	}
	_, err := ctx.Copy("/.past/s/data", "/former")
	return err
}
`)
	stripes := n.status().Stripes
	n.write("go", "")
	n.expect("former", old)
	n.expect("present", old)
	n.expect("data", "new")
	if now := n.status().Stripes; now != stripes {
		t.Errorf("the copies made %d stripes of %d", now, stripes)
	}
}

// TestHistoryIsEvicted writes and deletes far more than small disks hold, at full speed. No write
// may fail, a named snapshot must stay, and status must say that history was cut short.
func TestHistoryIsEvicted(t *testing.T) {
	testkit.NeedRoot(t)
	n := newNode(t)
	for i := range 3 {
		dir := fmt.Sprint(n.dir, "/small", i)
		if err := errors.Join(os.Mkdir(dir, 0o755), unix.Mount("tmpfs", dir, "tmpfs", 0, "size=96m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
		n.flags = append(n.flags, "--disk", dir)
	}
	n.start()
	t.Cleanup(n.kill) // before the disks go
	n.ok("history", "on", "--min-age", "0s")
	n.write("precious", randomText(3, 1<<20))
	n.prints("mkdir .past/s; mv precious ..", "")
	content := randomText(4, 8<<20)
	files := int(n.status().Free) * 7 / 10 / len(content)
	for round := range envInt(t, "WAKEFS_FILL_ROUNDS", 2) {
		for i := range files {
			n.write(fmt.Sprint("fill/", round, "-", i), content)
		}
		n.prints("rm -r fill", "")
		n.eventually("the files are freed if history is paused, when writers do not wait", func() error {
			if st := n.status(); st.History.State == admin.HistoryPaused && st.Orphans+st.Dead > 0 {
				return fmt.Errorf("%d orphans, %d dead stripes", st.Orphans, st.Dead)
			}
			return nil
		})
	}
	if out := n.ok("status"); !strings.Contains(out, "CUT SHORT") && !strings.Contains(out, "PAUSED") {
		t.Errorf("status does not say that history was evicted:\n%s", out)
	}
	n.prints("cmp .past/s/precious ../precious", "")
	n.ok("fsck")
}

// TestHistoryOnReleasedData starts history in the data of each release. A snapshot of it must stay
// as it was when everything is deleted.
func TestHistoryOnReleasedData(t *testing.T) {
	testkit.NeedRoot(t)
	saved, err := filepath.Glob("testdata/released/*/*.tar.zst")
	if err != nil {
		t.Fatal(err)
	}
	for _, archive := range slices.DeleteFunc(saved, func(a string) bool { return strings.Contains(a, "killed") }) {
		t.Run(strings.TrimPrefix(archive, "testdata/released/"), func(t *testing.T) {
			nodes := releasedNodes(t, archive)
			startAll(nodes...)
			n := nodes[len(nodes)-1]
			const withHistory = 4 // the first format that has it
			if formatOf(archive) < withHistory {
				checkWithoutHistory(t, n)
			}
			n.ok("history", "on")
			n.ok("snapshot", "add", "s")
			// The sparse files are too large to read.
			const list = "cd .past/s; find . -printf '%p %y %m %U %s %T@ %n %l\\n' | sort; " +
				"find . -type f -size -64M -print0 | sort -z | xargs -0 cksum"
			want, err := n.shellAs(0, list)
			if err != nil || strings.Count(want, "\n") < 10 {
				t.Fatal(want, err)
			}
			_, _ = n.shellAs(0, "rm -rf ./*") // immutable files stay
			nodes[0].prints(list, want)
			n.ok("fsck")
		})
	}
}

// checkWithoutHistory checks that a file system has no history: raising its format starts none.
func checkWithoutHistory(t *testing.T, n *testNode) {
	t.Helper()
	n.refuses(0, "ls .past", "No such file")
	if _, stderr, code := n.run("snapshot", "add", "s"); code != exitFailed || !strings.Contains(stderr, "history on") {
		t.Errorf("a snapshot without history: exit %d, %s", code, stderr)
	}
}
