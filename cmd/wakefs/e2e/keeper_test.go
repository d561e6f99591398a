package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount"
)

func TestKeeperJourney(t *testing.T) {
	detectRaces(t)
	k := newNode(t).keep()
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 4), k)
	k.ok("fsck")
}

func TestKeeperOfRemoteMount(t *testing.T) {
	n := startNode(t)
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 3), n.newMount().keep())
	n.ok("fsck")
}

func TestKeeperOnThreeNodes(t *testing.T) {
	nodes := threeKeptNodes(t, func(n *testNode) *keptNode { return n.keep() })
	surviveKills(t, envInt(t, "WAKEFS_KILLS", 3), nodes...)
}

// newMount returns a mount of the node, which is not running yet.
func (n *testNode) newMount() *testNode {
	m := newNode(n.t)
	m.at = n.data
	return m
}

func threeKeptNodes(t *testing.T, keep func(*testNode) *keptNode) []*keptNode {
	at := testkit.Addr(t)
	first := keep(newNode(t, "--disks", "1", "--listen", at))
	nodes := []*keptNode{first}
	for range 2 {
		token := strings.TrimSpace(first.ok("token", "--role", "node"))
		nodes = append(nodes, keep(newNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--join", at, "--token", token)))
	}
	first.spread(3)
	first.allVote()
	return nodes
}

// buffered returns a new file with a write that is only acknowledged.
func (k *keptNode) buffered(name string) *os.File {
	k.t.Helper()
	f, err := os.Create(k.path(name))
	k.must(err)
	k.t.Cleanup(func() { _ = f.Close() }) // it may be closed, or on a dead mount
	_, err = f.WriteString("buffered")
	k.must(err)
	return f
}

// openRoot returns a function that sends a request through the present mount, and through no later
// one.
func (k *keptNode) openRoot() (request func() error) {
	k.t.Helper()
	root, err := os.Open(k.mnt)
	k.must(err)
	k.t.Cleanup(func() { k.must(root.Close()) })
	return func() error { return unix.Fstatfs(int(root.Fd()), new(unix.Statfs_t)) }
}

func wantDisconnected(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, unix.ENOTCONN) && !errors.Is(err, unix.ECONNABORTED) {
		t.Errorf("a request to the ended mount: %v", err)
	}
}

// TestKeeperFileArrivesOnce has a file open through restarts. It arrives when it is closed, and the
// kernel then forgets that it has found no result before.
func TestKeeperFileArrivesOnce(t *testing.T) {
	k := newNode(t).keep()
	k.deploy("collect", collectScript)
	k.must(os.MkdirAll(k.path("in"), 0o755))
	if _, err := os.Stat(k.path("out")); !os.IsNotExist(err) {
		t.Fatal(err)
	}
	f := k.buffered("in/a")
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		dup, err := unix.Dup(int(f.Fd()))
		k.must(errors.Join(err, unix.Close(dup)))
		_, err = f.WriteString(", more")
		k.must(err)
		k.restart(signal)
	}
	k.must(f.Close())
	k.expect("out", "<a>buffered, more, more")
}

// TestKeeperHoldsOrphan uses a deleted file that has no handle, after the successor has been asked
// about it.
func TestKeeperHoldsOrphan(t *testing.T) {
	var major, minor int
	release, err := os.ReadFile("/proc/sys/kernel/osrelease")
	succeed(t, err)
	_, err = fmt.Sscanf(string(release), "%d.%d", &major, &minor)
	succeed(t, err)
	if major < 6 || major == 6 && minor < 18 {
		t.Skip("needs Linux 6.18; see docs/reference/RARE-CASES.md")
	}
	k := newNode(t).keep()
	k.write("held", "content")
	fd, err := unix.Open(k.path("held"), unix.O_PATH|unix.O_CLOEXEC, 0)
	k.must(errors.Join(err, os.Remove(k.path("held"))))
	defer unix.Close(fd)
	k.restart(syscall.SIGTERM)
	k.write("unused", "content")
	k.must(os.Remove(k.path("unused")))
	testkit.Until(t, "the unused file is deleted", func() bool { return k.status().Orphans <= 1 })
	if b, err := os.ReadFile(fmt.Sprint("/proc/self/fd/", fd)); string(b) != "content" {
		t.Errorf("the deleted file has %q: %v", b, err)
	}
}

func TestKeeperInterruptsInheritedWait(t *testing.T) {
	k := newNode(t).keep()
	k.must(unix.Flock(int(k.buffered("lock").Fd()), unix.LOCK_EX))
	waiter := exec.Command("flock", k.path("lock"), "true")
	k.must(waiter.Start())
	testkit.Until(t, "the program waits for the lock", func() bool {
		call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/syscall", waiter.Process.Pid))
		return strings.HasPrefix(string(call), fmt.Sprint(unix.SYS_FLOCK, " "))
	})
	k.must(k.openRoot()()) // requests are read in order
	resume := k.pause(syscall.SIGKILL)
	k.must(waiter.Process.Kill())
	resume()
	if err := waiter.Wait(); err == nil {
		t.Error("the lock was granted twice")
	}
}

func TestKeeperIsReplaced(t *testing.T) {
	k := newNode(t).keep()
	f := k.buffered("file")
	k.must(k.keeper.Process.Kill())
	_ = k.keeper.Wait() // it was killed
	k.startKeeper()
	k.awaitOutput("has a keeper again")
	_, err := f.WriteString(", more")
	k.must(err)
	k.restart(syscall.SIGKILL)
	k.must(f.Close())
	k.expect("file", "buffered, more")

	request := k.openRoot()
	k.restart(syscall.SIGINT)
	wantDisconnected(t, request())

	k.hold()
	k.stopKeeper()
	k.awaitOutput("the keeper has exited")
	k.signal(syscall.SIGTERM)
	k.awaitOutput("exited 0")
	if at, err := mount.At(k.mnt); at != "" || err != nil {
		t.Errorf("a node that stops without a keeper has left its mount: %v", err)
	}
}

func TestKeeperTimeout(t *testing.T) {
	k := newNode(t).keep("--timeout", "1ms")
	request := k.openRoot()
	k.buffered("file")
	resume := k.pause(syscall.SIGTERM)
	wantDisconnected(t, request())
	resume()
	k.expect("file", "buffered")
}

// TestKeeperOfNodeWithoutMount removes the mount point from the settings during a pause.
func TestKeeperOfNodeWithoutMount(t *testing.T) {
	k := newNode(t).keep("--timeout", "1h")
	request := k.openRoot()
	k.write("closed", "content")
	f := k.buffered("synced")
	k.must(f.Sync())
	_, err := f.WriteString(", more")
	k.must(err)
	var st unix.Stat_t
	k.must(unix.Fstat(int(f.Fd()), &st))
	resume := k.pause(syscall.SIGKILL)
	k.must(os.WriteFile(k.dir+"/flags", []byte("--mount="), 0o644))
	resume()
	wantDisconnected(t, request())
	k.awaitOutput("no mount point any more")
	if _, output := k.process(); !strings.Contains(output, fmt.Sprintf("ino=%d bytes=%d", st.Ino, len(", more"))) {
		t.Errorf("the log does not name the dropped write:\n%s", output)
	}
	k.must(os.Remove(k.dir + "/flags"))
	k.restart(syscall.SIGTERM)
	k.expect("closed", "content")
	k.expect("synced", "buffered")
}

// TestKeeperCreatesNoFileSystem takes the data directory away during a pause, and puts it back.
func TestKeeperCreatesNoFileSystem(t *testing.T) {
	k := newNode(t).keep()
	file := k.buffered("file")
	resume := k.pause(syscall.SIGKILL)
	k.must(os.Rename(k.data, k.dir+"/away"))
	k.must(os.Remove(k.dir + "/hold"))
	k.eventually("the refusal", func() error {
		if !strings.Contains(k.log.String(), "has no file system") {
			return errors.New("it is not in the output")
		}
		return nil
	})
	k.must(os.WriteFile(k.dir+"/hold", nil, 0o644))
	k.must(os.Rename(k.dir+"/away", k.data))
	resume()
	k.must(file.Close())
	k.expect("file", "buffered")
}

// keepsCreating creates a file in dir again and again, whatever the errors, until stop is called.
func keepsCreating(dir string) (stop func()) {
	var stopped atomic.Bool
	var done sync.WaitGroup
	done.Go(func() {
		for !stopped.Load() {
			_ = unix.Mknod(dir+"/created", unix.S_IFREG|0o644, 0)
		}
	})
	return func() {
		stopped.Store(true)
		done.Wait()
	}
}

// TestKeeperCannotResume changes things during a pause. Programs get errors, and a new mount works.
// A program that goes on writing never reaches the bare folder.
func TestKeeperCannotResume(t *testing.T) {
	n := newNode(t)
	bare, err := os.Open(n.mnt)
	succeed(t, err)
	defer bare.Close()
	k := n.keep()
	k.write("durable", "content")
	afresh := func(reason string, change func()) {
		t.Helper()
		request := k.openRoot()
		resume := k.pause(syscall.SIGKILL)
		change()
		if at, _ := mount.At(k.mnt); at != "" {
			defer keepsCreating(k.mnt)()
		}
		resume()
		if err := unix.Faccessat(int(bare.Fd()), "created", unix.F_OK, 0); !errors.Is(err, unix.ENOENT) {
			t.Errorf("%s: looking for the file in the bare folder: %v", reason, err)
		}
		k.awaitOutput(reason)
		wantDisconnected(t, request())
		k.expect("durable", "content")
	}
	afresh("restored or recovered", func() { k.ok("recover", "--yes") })

	resume := k.pause(syscall.SIGTERM)
	k.script("cp -a data image")
	resume()
	k.write("forgotten", "content")
	afresh("rolled back", func() { k.script("rm -r data && mv image data") })

	k.buffered("first")
	afresh("other mount options", func() { k.must(os.WriteFile(k.dir+"/flags", []byte("--local-locks"), 0o644)) })
	k.expect("first", "buffered")

	k.buffered("second")
	afresh("it has been unmounted", func() { k.must(unix.Unmount(k.mnt, unix.MNT_DETACH)) })
	k.expect("second", "buffered")

	afresh("is damaged", func() {
		fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", k.keeper.Process.Pid))
		k.must(err)
		for _, fd := range fds {
			if name, _ := os.Readlink(fd); strings.HasPrefix(name, "/memfd:") {
				memory, err := os.ReadFile(fd)
				k.must(err)
				memory[bytes.Index(memory, []byte("default_permissions"))]++
				k.must(os.WriteFile(fd, memory, 0))
			}
		}
	})
}

// TestKeeperLostLock lets another mount take a lock, and release it, while its holder is paused.
// The holder's session must be suspended first. It also loses the log of an SQLite database that
// the other mount attaches to, and a file that it has written under the lock.
func TestKeeperLostLock(t *testing.T) {
	n := newNode(t).keep()
	k := n.newMount().keep()
	lastHeard := time.Now()
	lost, intact := k.buffered("lost"), k.buffered("intact")
	attach := func(shm *os.File) error {
		return unix.FcntlFlock(shm.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 128, Len: 1})
	}
	wal, journal := k.buffered("db-wal"), k.buffered("journal")
	k.must(attach(k.buffered("db-shm")))
	k.must(errors.Join(unix.Flock(int(lost.Fd()), unix.LOCK_EX), unix.Flock(int(intact.Fd()), unix.LOCK_EX), lost.Sync()))
	_, err := lost.WriteAt([]byte("outdated"), 0)
	k.must(errors.Join(err, journal.Sync()))
	_, err = journal.WriteAt([]byte("outdated"), 0)
	k.must(err)
	resume := k.pause(syscall.SIGKILL)
	n.restart(syscall.SIGKILL) // the leader forgets all locks
	other, err := os.OpenFile(n.path("lost"), os.O_RDWR, 0)
	k.must(err)
	k.must(unix.Flock(int(other.Fd()), unix.LOCK_EX|unix.LOCK_NB))
	if silent := time.Since(lastHeard); silent < 30*time.Second {
		t.Errorf("the lock was given away after %v", silent)
	}
	_, err = other.WriteString("the other's")
	k.must(errors.Join(err, unix.Flock(int(other.Fd()), unix.LOCK_UN), other.Close()))
	shm, err := os.Open(n.path("db-shm"))
	k.must(err)
	k.must(errors.Join(attach(shm), shm.Close()))
	resume()
	for range 2 {
		linkErr := os.Link(k.path("journal"), k.path("published"))
		attrErr := unix.Setxattr(k.path("journal"), "user.state", []byte("outdated"), 0)
		if !errors.Is(linkErr, unix.EIO) || !errors.Is(attrErr, unix.EIO) {
			t.Errorf("changing another file after the loss: %v, %v", linkErr, attrErr)
		}
		_, readErr := lost.ReadAt(make([]byte, 1), 0)
		_, writeErr := lost.WriteString("x")
		for _, err := range []error{readErr, writeErr, lost.Sync(), lost.Truncate(0), wal.Sync(), journal.Sync()} {
			if !errors.Is(err, unix.EIO) {
				t.Errorf("using a file whose lock was lost: %v", err)
			}
		}
		k.restart(syscall.SIGKILL)
	}
	k.must(intact.Close())
	if err := lost.Close(); !errors.Is(err, unix.EIO) {
		t.Errorf("closing a file whose lock was lost: %v", err)
	}
	testkit.Until(t, "the close ends the loss", func() bool { return os.Mkdir(k.path("afterwards"), 0o755) == nil })
	k.expect("lost", "the other's")
	n.expect("intact", "buffered")
	n.expect("journal", "buffered")
}

// TestKeeperIsNotNamed starts servers at a paused mount without --keeper. They must not wait.
func TestKeeperIsNotNamed(t *testing.T) {
	n := startNode(t, "--disks", "1")
	k := n.newMount().keep()
	resume := k.pause(syscall.SIGKILL)
	for _, args := range [][]string{{"mount", n.data, k.mnt}, {"up", "--data", k.data, "--mount", k.mnt}} {
		if _, stderr, code := runWakefs(t, args...); code != exitFailed || !strings.Contains(stderr, "--keeper") {
			t.Errorf("%s: exit %d: %s", args[0], code, stderr)
		}
	}
	resume()
}

// TestKeeperAndQuota fills a quota in a process that has committed nothing yet. The write must
// fail, and not the close, which would lose what was acknowledged.
func TestKeeperAndQuota(t *testing.T) {
	k := newNode(t, "--disks", "1").keep()
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT} {
		dir := signal.String()
		k.must(os.Mkdir(k.path(dir), 0o755))
		k.ok("quota", "add", "/"+dir, "64KiB")
		idle, f := k.buffered(dir+"/idle"), k.buffered(dir+"/file")
		if signal == syscall.SIGINT {
			k.must(errors.Join(idle.Close(), f.Close()))
		}
		k.restart(signal)
		var err error
		if signal == syscall.SIGINT {
			f, err = os.OpenFile(f.Name(), os.O_WRONLY|os.O_APPEND, 0)
			k.must(err)
		}
		rest := strings.Repeat("x", 64<<10-2*len("buffered"))
		_, err = f.WriteString(rest)
		k.must(err)
		if _, err := f.WriteString("y"); !errors.Is(err, unix.EDQUOT) {
			t.Errorf("%v: a write beyond the quota returns %v", signal, err)
		}
		k.must(f.Close())
		k.expect(dir+"/file", "buffered"+rest)
	}
}

func TestKeeperFollowsReadOnlyFlag(t *testing.T) {
	k := startNode(t, "--disks", "1").newMount().keep()
	k.must(os.WriteFile(k.dir+"/flags", []byte("--read-only --noexec"), 0o644))
	k.restart(syscall.SIGTERM)
	k.expectRestricted()
	k.must(os.Remove(k.dir + "/flags"))
	k.restart(syscall.SIGTERM)
	k.write("file", "writable again")
}
