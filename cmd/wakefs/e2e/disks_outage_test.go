package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestDisksComeBack briefly removes two of three disks, more than parity covers. Everything must
// work again when they return, without a restart.
func TestDisksComeBack(t *testing.T) {
	n := startNode(t)
	big := bytes.Repeat([]byte("0123456789abcdef"), 1<<16)
	if err := os.WriteFile(n.path("f"), big, 0o644); err != nil {
		t.Fatal(err)
	}
	move := func(from, to string) {
		for _, d := range []string{"0", "2"} {
			if err := os.Rename(filepath.Join(n.data, from, d), filepath.Join(n.data, to, d)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := os.Mkdir(filepath.Join(n.data, "away"), 0o755); err != nil {
		t.Fatal(err)
	}
	move("disks", "away")
	n.eventually("reads fail, and status says why", func() error {
		n.dropCaches()
		_, err := os.ReadFile(n.path("f"))
		out := n.ok("status")
		for _, want := range []string{
			"2 of their 3 disks cannot be used now", "CANNOT BE READ", "NO NEW DATA can be stored",
		} {
			if err == nil || !strings.Contains(out, want) {
				return fmt.Errorf("%v, not %q\n%s", err, want, out)
			}
		}
		return nil
	})
	move("away", "disks")
	n.eventually("it can be read and written again", func() error {
		b, err := os.ReadFile(n.path("f"))
		if err == nil && !bytes.Equal(b, big) {
			t.Fatal("the file is not what it was")
		}
		return errors.Join(err, os.WriteFile(n.path("new"), big, 0o644))
	})
	n.eventually("the status is healthy", func() error {
		if st := n.status(); st.Unreadable > 0 || !st.Writable() {
			return fmt.Errorf("%+v", st)
		}
		return nil
	})
	n.eventually("all is whole", func() error {
		if out, _, code := n.run("fsck"); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	n.stop()
}

// TestClosedOutputAndTerminal checks that a node survives a closed output pipe, and unmounts when
// its terminal closes. It must also find a killed node's stale mount behind a symlink with a space
// in it.
func TestClosedOutputAndTerminal(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // under nohup the node would ignore it, as it should
	defer signal.Stop(hangups)
	screen, terminal := newTerminal(t)
	n := startNode(t)
	n.stop()
	link := filepath.Join(n.dir, "a link")
	if err := os.Symlink(n.mnt, link); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.kill() // leaves a dead mount
	cmd := wakefsCommand(t.Context(), "up", "--data", n.data, "--mount", link)
	cmd.Stdin, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	out.Close()
	n.eventually("it serves without a listener", func() error { return os.WriteFile(n.path("f"), []byte("x"), 0o644) })
	n.eventually("a function's folder is there", func() error { _, err := os.Stat(n.path("triggers")); return err })
	if err := errors.Join(terminal.Close(), screen.Close()); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("a node whose terminal was closed: %v", err)
	}
	if table, err := os.ReadFile("/proc/self/mountinfo"); err != nil || bytes.Contains(table, []byte(n.mnt)) {
		t.Errorf("it left its mount, or %v", err)
	}
}

// TestDataDeleted checks that a node whose data directory is deleted logs a warning and keeps
// serving its files.
func TestDataDeleted(t *testing.T) {
	n := newNode(t)
	n.flags = []string{"--disk", filepath.Join(n.dir, "disk")}
	n.start()
	n.write("small", "x")
	n.write("large", strings.Repeat("x", 1<<20))
	testkit.RemoveInUse(t, n.data)
	n.eventually("the log says so", func() error {
		if !strings.Contains(n.log.String(), "the data directory was deleted") {
			return errors.New("nothing")
		}
		return nil
	})
	n.expect("small", "x")
	n.expect("large", strings.Repeat("x", 1<<20))
}
