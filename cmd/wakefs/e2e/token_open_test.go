package e2e

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// archiveRun is a function that moves a finished run out of the token's folder.
const archiveRun = `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /inbox/lab/run/DONE
func Handle(c *wake.Context, e wake.Event) error {
	return c.Rename("/inbox/lab/run", "/archive/run")
}
`

// opened opens a file until the test ends.
func (n *testNode) opened(name string, flags int) *os.File {
	n.t.Helper()
	f, err := os.OpenFile(n.path(name), flags, 0o644)
	n.must(err)
	n.t.Cleanup(func() { _ = f.Close() }) // the test closes those whose error matters
	return f
}

func (n *testNode) appendTo(f *os.File, text string) {
	n.t.Helper()
	_, err := f.WriteString(text)
	n.must(err)
}

func (n *testNode) readsFrom(f *os.File, want string) {
	n.t.Helper()
	got, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
	if string(got) != want || err != nil {
		n.t.Errorf("%s has %d bytes (%v), want %d", f.Name(), len(got), err, len(want))
	}
}

func (n *testNode) awaitRefusal(name string) {
	n.t.Helper()
	n.eventually("the machine is refused", func() error {
		if _, err := os.ReadFile(n.path(name)); !errors.Is(err, unix.EPERM) {
			return errors.Join(err, errors.New("it has access"))
		}
		return nil
	})
}

func TestFolderTokenLosesNothing(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	m, viewer := n.labMachine(), n.labMachine("--read-only")
	n.must(os.Mkdir(n.path("archive"), 0o755))
	n.deploy("archive", archiveRun)
	m.start()
	viewer.start()
	large := strings.Repeat("large enough for a stripe ", 10000)

	t.Log("a function moves a run whose files are open")
	m.write("inbox/lab/run/settings", large)
	readers := []*os.File{m.opened("inbox/lab/run/settings", os.O_RDONLY), viewer.opened("inbox/lab/run/settings", os.O_RDONLY)}
	log := m.opened("inbox/lab/run/log", os.O_CREATE|os.O_RDWR|os.O_APPEND)
	m.appendTo(log, "before\n")
	m.write("inbox/lab/run/DONE", "")
	n.expect("archive/run/DONE", "")
	n.must(os.Chown(n.path("archive/run/log"), 0, 0))

	m.appendTo(log, large)
	m.must(errors.Join(log.Sync(), unix.Flock(int(log.Fd()), unix.LOCK_EX)))
	m.readsFrom(log, "before\n"+large)
	m.appendTo(log, "after\n")
	m.must(log.Close())
	n.expect("archive/run/log", "before\n"+large+"after\n")
	for _, f := range readers {
		m.readsFrom(f, large)
	}
	m.lists("inbox/lab", "")

	t.Log("root copies as rsync -a does")
	date := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	m.must(os.Mkdir(m.path("inbox/lab/copy"), 0o555))
	m.write("inbox/lab/copy/a", "copied")
	copied := m.path("inbox/lab/copy/a")
	m.must(errors.Join(os.Chown(copied, 0, 0), os.Chtimes(copied, date, date), os.Chmod(copied, 0o640)))
	var st unix.Stat_t
	n.must(unix.Stat(n.path("inbox/lab/copy/a"), &st))
	if st.Uid != labUID || st.Gid != labUID || st.Mode&0o777 != 0o640 || st.Mtim.Sec != date.Unix() {
		t.Errorf("the copy has %+v", st)
	}
	m.failsWith("a hard link", os.Link(copied, m.path("inbox/lab/second")), unix.EPERM)

	t.Log("a file may only be appended to")
	setFlags := func(flags fs.Flags) {
		f := n.opened("inbox/lab/audit", os.O_RDONLY)
		n.must(errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags)), f.Close()))
	}
	m.write("inbox/lab/audit", "1")
	setFlags(fs.AppendOnly)
	audit := m.opened("inbox/lab/audit", os.O_WRONLY|os.O_APPEND)
	m.appendTo(audit, large)
	m.must(audit.Close())
	n.expect("inbox/lab/audit", "1"+large)
	setFlags(0)

	t.Log("the folder is deleted, and comes back")
	n.ok("history", "on", "--min-age", "0s")
	n.must(os.RemoveAll(n.path("inbox/lab")))
	m.lists("", "")
	n.ok("undo", "/inbox/lab", "--since", "1h")
	m.expect("inbox/lab/copy/a", "copied")
}

func TestFolderTokenFollowsItsUser(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--web", testkit.Addr(t))
	n.ok("user", "add", "bob", "--uid", "20010", "--no-password")
	m := n.labMachine("--reusable")
	_, id := n.addToken("--folder", "/inbox/lab")
	m.start()
	m.write("inbox/lab/a", "scan")
	log := m.opened("inbox/lab/log", os.O_CREATE|os.O_WRONLY)
	n.must(os.Rename(n.path("inbox/lab/log"), n.path("log")))

	n.script("install -d -g 500 -m 775 mnt/inbox/lab/team")
	for _, step := range []struct {
		group string
		want  error
	}{{"team:500", nil}, {"", unix.EACCES}} {
		n.ok("user", "set", "bob", "--group", step.group)
		n.eventually("the token has the groups of its user", func() error {
			if _, err := os.MkdirTemp(m.path("inbox/lab/team"), ""); !errors.Is(err, step.want) {
				return fmt.Errorf("with the group %q: %v", step.group, err)
			}
			return nil
		})
	}

	n.says(exitOK, []string{"user", "suspend", "bob"}, "Suspended the token "+id)
	m.awaitRefusal("inbox/lab/a")
	n.says(exitOK, []string{"token", "list"}, "suspended with its user")
	n.says(exitFailed, []string{"token", "add", "--folder", "/inbox/lab"}, "is suspended")

	n.says(exitOK, []string{"user", "resume", "bob"}, "Resumed the token "+id)
	m.expect("inbox/lab/a", "scan")
	m.appendTo(log, "resumed")
	m.must(log.Sync())

	n.says(exitOK, []string{"user", "remove", "bob"}, "Revoked the token "+id)
	n.says(exitOK, []string{"token", "list"}, "No tokens")
	m.awaitRefusal("inbox/lab/a")
	_, err := log.WriteString(" and removed")
	m.failsWith("writing an open file", errors.Join(err, log.Close()), unix.EPERM)
	n.expect("log", "resumed")
}

// TestFolderTokenKeepsMovedFiles uses open files outside the folder while the mount's process and
// the leader die. The machine knows only a follower at first.
func TestFolderTokenKeepsMovedFiles(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	leader := nodes[0].leader(nodes[:]...)
	other := without(nodes[:], leader)[0]
	other.ok("user", "add", "bob", "--uid", "20010", "--no-password")
	m := other.labMachine().keep()
	part := strings.Repeat("large enough for a stripe ", 10000)
	m.write("inbox/lab/run/settings", part)
	settings := m.opened("inbox/lab/run/settings", os.O_RDONLY)
	reader := m.opened("inbox/lab/run/log", os.O_CREATE|os.O_RDONLY)
	log := m.opened("inbox/lab/run/log", os.O_WRONLY)
	m.appendTo(log, part)
	other.must(os.Rename(other.path("inbox/lab/run"), other.path("archived")))

	for _, outage := range []func(){func() { m.restart(syscall.SIGKILL) }, leader.kill} {
		m.appendTo(log, part)
		outage()
		m.must(log.Sync())
	}
	m.must(log.Close())
	other.expect("archived/log", strings.Repeat(part, 3))
	m.readsFrom(reader, strings.Repeat(part, 3))
	m.readsFrom(settings, part)

	m.write("inbox/lab/a", "scan")
	other.ok("user", "suspend", "bob")
	m.awaitRefusal("inbox/lab/a")
	other.ok("user", "resume", "bob")
	m.expect("inbox/lab/a", "scan")
}
