package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/moby/sys/mountinfo"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// entryPoint returns the arguments of wakefs in `docker run IMAGE args...`.
func entryPoint(t *testing.T, args ...string) []string {
	t.Helper()
	recipe, err := os.ReadFile("../dist/Containerfile")
	succeed(t, err)
	var entry []string
	succeed(t, json.Unmarshal(regexp.MustCompile(`(?m)^ENTRYPOINT (.*)`).FindSubmatch(recipe)[1], &entry))
	return append(entry[1:], args...)
}

// supervised describes a server that `wakefs keep` has started.
type supervised struct {
	pid, keeper int
	socket      string
}

// supervisedServer finds the process that serves the mount.
func (n *testNode) supervisedServer() (s supervised) {
	n.t.Helper()
	n.eventually("the keeper has started a server", func() error {
		all, err := procfs.AllProcs()
		succeed(n.t, err)
		for _, p := range all {
			args, err := p.CmdLine() // fails for a process that has exited
			flag := slices.Index(args, "--keeper")
			if err != nil || flag < 0 || !slices.Contains(args, n.mnt) {
				continue
			}
			stat, err := p.Stat()
			if err == nil && stat.Session == p.PID { // and not a child that has yet to exec
				s = supervised{pid: p.PID, keeper: stat.PPID, socket: args[flag+1]}
				return nil
			}
		}
		return errors.New("there is none")
	})
	return s
}

// expectEnded waits until the keeper has cleaned up, and checks that no mount is left.
func (n *testNode) expectEnded(s supervised) {
	n.t.Helper()
	n.eventually("the keeper has ended", func() error {
		if _, err := os.Stat(filepath.Dir(s.socket)); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("the directory of %s is left: %v", s.socket, err)
		}
		return nil
	})
	if at, err := mount.At(n.mnt); at != "" || err != nil {
		n.t.Errorf("%s is still mounted: %v", n.mnt, err)
	}
}

// expectRestricted checks that the mount is ro and noexec. Its superblock must be read-only too, or
// it would be writable in the mount namespaces to which it has propagated.
func (n *testNode) expectRestricted() {
	n.t.Helper()
	if err := os.WriteFile(n.path("refused"), nil, 0o644); !errors.Is(err, unix.EROFS) {
		n.t.Errorf("a write returns %v", err)
	}
	found, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(n.mnt))
	succeed(n.t, err)
	if m := found[0]; !strings.Contains(m.Options, "noexec") || !strings.HasPrefix(m.VFSOptions, "ro,") {
		n.t.Errorf("the mount has the options %s, and its superblock %s", m.Options, m.VFSOptions)
	}
}

// TestContainerEntryPoint keeps a file open through a crash, an upgrade and the stop of a node.
func TestContainerEntryPoint(t *testing.T) {
	testkit.NeedFUSE(t)
	n := newNode(t, "--disks", "1")
	if n.bin == "" {
		t.Skip("WAKEFS_BIN is not set: there is no built wakefs")
	}
	binary, err := os.ReadFile(n.bin)
	succeed(t, err)
	installed := filepath.Join(n.dir, "wakefs")
	succeed(t, os.WriteFile(installed, binary, 0o755))
	cmd := exec.Command(installed, entryPoint(t, "--data", n.data, "up", "--mount", n.mnt, "--disks", "1")...)
	n.log, n.ended = &logBuffer{}, make(chan error, 1)
	cmd.Stdout, cmd.Stderr = n.log, n.log
	succeed(t, cmd.Start())
	n.cmd = cmd
	go func() { n.ended <- cmd.Wait() }()
	defer func() {
		if n.cmd != nil {
			n.stop() // a kill would leave the server running
		}
	}()
	n.awaitReady()

	for want, args := range map[int][]string{
		exitOK:     {"status", "--ready", "--data", n.data},
		exitUsage:  {"up", "--durability", "never"},
		exitNoNode: {"status", "--data", n.dir},
	} {
		if _, stderr, code := runWakefs(t, entryPoint(t, args...)...); code != want {
			t.Errorf("%q: exit %d, want %d: %s", args, code, want, stderr)
		}
	}
	plain, _, _ := runWakefs(t, "up", "--print-config")
	if got, _, _ := runWakefs(t, entryPoint(t, "up", "--print-config")...); got != plain {
		t.Errorf("the entry point changes the printed settings:\n%s", got)
	}

	f, err := os.Create(n.path("f"))
	succeed(t, err)
	defer f.Close()
	write := func(text string) {
		t.Helper()
		_, err := f.WriteString(text)
		succeed(t, err)
	}
	write("started ")
	server := n.supervisedServer()
	restart := func(pid int, sig syscall.Signal) {
		t.Helper()
		logged := len(n.log.String())
		succeed(t, syscall.Kill(pid, sig))
		n.eventually("the next server is ready", func() error {
			if !strings.Contains(n.log.String()[logged:], "\nready\n") {
				return errors.New("not ready")
			}
			return nil
		})
		server = n.supervisedServer()
	}
	restart(server.pid, syscall.SIGKILL)
	write("crashed ")

	succeed(t, os.Remove(installed))
	succeed(t, os.Symlink(n.bin, installed))
	restart(server.keeper, syscall.SIGUSR1)
	write("upgraded")
	running, err := os.Stat(fmt.Sprintf("/proc/%d/exe", server.pid))
	succeed(t, err)
	if upgrade, err := os.Stat(installed); err != nil || !os.SameFile(running, upgrade) {
		t.Errorf("the restarted node does not run the new binary: %v", err)
	}

	n.stop()
	n.expectEnded(server)
	n.start()
	n.expect("f", "started crashed upgraded")
}

// TestMountHelperKeeps checks how a mount from /etc/fstab goes on, and how it ends.
func TestMountHelperKeeps(t *testing.T) {
	testkit.NeedRoot(t) // only root mounts from /etc/fstab
	n := startNode(t, "--disks", "1")
	n.write("f", "x")
	helper := func(m *testNode, options string) {
		cmd := wakefsCommand(t.Context(), "mount")
		cmd.Args = []string{"mount.wakefs", n.data, m.mnt, "-o", options}
		if out, err := cmd.CombinedOutput(); err != nil {
			m.t.Fatalf("%v: %s", err, out)
		}
	}
	fstab := func(t *testing.T, options string) (*testNode, supervised) {
		m := newNode(t)
		helper(m, options)
		return m, m.supervisedServer()
	}
	// pause kills the server. The next one starts only after meanwhile has returned.
	pause := func(t *testing.T, s supervised, meanwhile func() error) {
		succeed(t, errors.Join(syscall.Kill(s.keeper, syscall.SIGSTOP), syscall.Kill(s.pid, syscall.SIGKILL),
			meanwhile(), syscall.Kill(s.keeper, syscall.SIGCONT)))
	}

	t.Run("crash and umount", func(t *testing.T) {
		m, server := fstab(t, "defaults")
		f, err := os.Create(m.path("crash"))
		succeed(t, err)
		defer f.Close()
		_, err = f.WriteString("buffered")
		succeed(t, err)
		succeed(t, syscall.Kill(server.pid, syscall.SIGKILL))
		succeed(t, f.Close())
		n.expect("crash", "buffered")
		m.ok("umount", m.mnt)
		m.expectEnded(server)
	})
	t.Run("stop during the restart after a crash", func(t *testing.T) {
		m, server := fstab(t, "durability=fsync")
		m.write("restart", "buffered")
		succeed(t, syscall.Kill(server.pid, syscall.SIGKILL))
		testkit.Until(t, "the next server runs", func() bool { return m.supervisedServer().pid != server.pid })
		succeed(t, syscall.Kill(server.keeper, syscall.SIGTERM))
		m.expectEnded(server)
		n.expect("restart", "buffered")
	})
	t.Run("umount while paused", func(t *testing.T) {
		m, server := fstab(t, "defaults")
		pause(t, server, func() error { return unix.Unmount(m.mnt, unix.MNT_DETACH) })
		m.expectEnded(server)
	})
	for _, remounted := range []bool{false, true} {
		t.Run(fmt.Sprint("a fresh mount is read-only again, remounted=", remounted), func(t *testing.T) {
			m, server := fstab(t, map[bool]string{false: "ro,noexec", true: "defaults"}[remounted])
			if remounted {
				helper(m, "remount,ro,noexec")
			}
			m.expectRestricted()
			busy, err := os.Open(m.path("f"))
			succeed(t, err)
			defer busy.Close()
			pause(t, server, func() error { return mount.Abort(m.mnt) })
			m.expect("f", "x")
			m.expectRestricted()
			succeed(t, syscall.Kill(server.keeper, syscall.SIGTERM))
			m.expectEnded(server)
		})
	}
	t.Run("a shutdown signals both processes", func(t *testing.T) {
		m, server := fstab(t, "durability=fsync")
		m.write("shutdown", "buffered")
		succeed(t, syscall.Kill(server.pid, syscall.SIGTERM))
		succeed(t, syscall.Kill(server.keeper, syscall.SIGTERM))
		m.expectEnded(server)
		n.expect("shutdown", "buffered")
	})
	n.stop()
}
