package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/trust"
)

// TestMountsAgree checks that what one mount has acknowledged is visible at once on another, in
// both directions.
func TestMountsAgree(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	m := n.mount()
	rounds := 100
	if s := os.Getenv("WAKEFS_MOUNT_ROUNDS"); s != "" {
		rounds, _ = strconv.Atoi(s)
	}
	stale := 0
	differ := func(i int, what string, got, want any) {
		if fmt.Sprint(got) == fmt.Sprint(want) {
			return
		}
		stale++
		if stale < 10 {
			t.Errorf("round %d: %s: %.60v, want %.60v", i, what, got, want)
		}
	}
	for i := range rounds {
		here, there := n, m
		if i%2 == 1 {
			here, there = m, n
		}
		content := strings.Repeat(fmt.Sprintln("round", i), i%50+1)
		here.write("new", content)
		if err := os.Rename(here.path("new"), here.path("f")); err != nil { // as an editor saves
			t.Fatal(err)
		}
		st, err := os.Stat(there.path("f"))
		if err != nil {
			t.Fatal(err)
		}
		differ(i, "size after a rename", st.Size(), len(content))
		b, err := os.ReadFile(there.path("f"))
		differ(i, "content after a rename", string(b), content)
		differ(i, "error", err, nil)

		here.write("g", content) // in place
		b, err = os.ReadFile(there.path("g"))
		differ(i, "content after a write", string(b), content)
		differ(i, "error", err, nil)

		if err := os.Remove(here.path("g")); err != nil {
			t.Fatal(err)
		}
		_, err = os.Stat(there.path("g"))
		differ(i, "a removed file is gone", errors.Is(err, os.ErrNotExist), true)
		entries, err := os.ReadDir(there.path())
		differ(i, "entries", len(entries), 2) // f, triggers
		differ(i, "error", err, nil)

		here.write("d/f", content)
		there.expect("d/f", content)
		if err := os.Rename(here.path("d"), here.path("e")); err != nil {
			t.Fatal(err)
		}
		_, err = os.Stat(there.path("d/f"))
		differ(i, "a folder that was moved is gone", errors.Is(err, os.ErrNotExist), true)
		there.expect("e/f", content)
		if err := os.RemoveAll(here.path("e")); err != nil {
			t.Fatal(err)
		}
		_, err = os.Stat(there.path("e"))
		differ(i, "a folder that was removed is gone", errors.Is(err, os.ErrNotExist), true)
	}
	if stale > 0 {
		t.Errorf("%d stale results in %d rounds", stale, rounds)
	}
	m.stop()
	n.stop()
}

// TestMountsInvalidateNames checks that a kernel's cached name is invalidated when another mount
// changes it, even if both change one directory at once.
func TestMountsInvalidateNames(t *testing.T) {
	n := startNode(t)
	mounts := []*testNode{n, n.mount()}
	rounds := 10
	if s := os.Getenv("WAKEFS_MOUNT_ROUNDS"); s != "" {
		rounds, _ = strconv.Atoi(s)
	}
	for i := range rounds {
		here, there := mounts[i%2], mounts[1-i%2]
		// names are not cached in a directory that others changed recently
		dir := fmt.Sprint("round", i)
		at := func(m *testNode, name string) string { return m.path(dir, name) }
		for _, name := range []string{"replaced", "removed", "moved", "folder/f", "mine0", "mine1", "mine2"} {
			here.write(filepath.Join(dir, name), name)
			for range 2 {
				if _, err := os.Stat(at(there, name)); err != nil {
					t.Fatal(err)
				}
			}
		}
		here.write(dir+"/new", "longer than before")
		busy := make(chan error, 1)
		go func() {
			var err error
			for k := range 3 {
				err = errors.Join(err, os.Rename(at(there, fmt.Sprint("mine", k)), at(there, fmt.Sprint("own", k))))
			}
			busy <- err
		}()
		err := errors.Join(os.Rename(at(here, "new"), at(here, "replaced")), os.Remove(at(here, "removed")),
			os.Rename(at(here, "moved"), at(here, "there")), os.Rename(at(here, "folder"), at(here, "other")))
		if err != nil {
			t.Fatal(err)
		}
		if st, err := os.Stat(at(there, "replaced")); err != nil || st.Size() != 18 {
			t.Errorf("round %d: a file that was replaced: %v, %v", i, st, err)
		}
		for name, want := range map[string]error{
			"removed": os.ErrNotExist, "moved": os.ErrNotExist, "there": nil, "folder/f": os.ErrNotExist, "other/f": nil,
		} {
			if _, err := os.Stat(at(there, name)); !errors.Is(err, want) {
				t.Errorf("round %d: %s: %v, want %v", i, name, err, want)
			}
		}
		if err := <-busy; err != nil {
			t.Error(err)
		}
		for k := range 3 {
			if _, err := os.Stat(at(here, fmt.Sprint("mine", k))); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("round %d: what the other mount moved is still there: %v", i, err)
			}
		}
	}
	mounts[1].stop()
	n.stop()
}

// TestFilesArriveFromMounts: a file written on a mount of another process wakes functions when its
// last writer has closed it.
func TestFilesArriveFromMounts(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	n.deploy("copy", `//wake:on arrive /in/*
package copy

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	b, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, b)
}
`)
	if err := os.Mkdir(m.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	// each child closes the file too
	script := `for i in 1 2 3 4 5; do echo $i; /bin/echo child $i; sleep 0.1; done > "$1"`
	if out, err := exec.Command("sh", "-c", script, "sh", m.path("in/f")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.ok("function", "wait")
	want, err := os.ReadFile(n.path("in/f"))
	if err != nil {
		t.Fatal(err)
	}
	m.expect("out/f", string(want))
	if calls := n.triggers()["copy"].Done; calls != 1 {
		t.Errorf("%d calls for one file", calls)
	}
	m.stop()
	n.stop()
}

// TestMountOutlastsNode checks that programs block without errors while the node is killed or
// frozen, and can be killed meanwhile.
func TestMountOutlastsNode(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	m := n.mount()
	// Writers run in their own processes. A process with written files open cannot start others
	// during the outage, since each child would close those files.
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	writer := func(name string) (*exec.Cmd, io.WriteCloser) {
		t.Helper()
		cmd := exec.CommandContext(ctx, "sh", "-c", `exec cat > "$1"`, "sh", m.path(name))
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(in, strings.Repeat("0123456789abcdef", 1<<16)); err != nil {
			t.Fatal(err)
		}
		m.eventually(name+" is being written", func() error {
			st, err := os.Stat(m.path(name))
			if err == nil && st.Size() == 0 {
				err = errors.New("it is empty")
			}
			return err
		})
		return cmd, in
	}
	copying, in := writer("copy")
	doomed, _ := writer("doomed")
	n.write("before", "it")
	n.kill()
	if err := doomed.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := doomed.Wait(); err == nil || ctx.Err() != nil {
		t.Errorf("a program that is killed with a file open: %v, %v", err, ctx.Err())
	}
	waiting := exec.CommandContext(ctx, "cat", m.path("before"))
	if err := waiting.Start(); err != nil {
		t.Fatal(err)
	}
	m.eventually("cat waits for the file system", func() error {
		b, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(waiting.Process.Pid), "wchan"))
		if err == nil && !strings.Contains(string(b), "fuse") && !strings.Contains(string(b), "request_wait") {
			err = fmt.Errorf("it is in %s", b)
		}
		return err
	})
	// Not SIGINT: a test that a script runs in the background inherits that it is ignored.
	if err := waiting.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := waiting.Wait(); err == nil || ctx.Err() != nil {
		t.Errorf("a program that waits and is interrupted: %v, %v", err, ctx.Err())
	}

	copied := make(chan error, 1)
	go func() {
		_, err := io.WriteString(in, strings.Repeat("0123456789abcdef", 1<<17))
		copied <- errors.Join(err, in.Close(), copying.Wait())
	}()
	n.start()
	if err := <-copied; err != nil {
		t.Errorf("a copy over the outage: %v", err)
	}
	if st, err := os.Stat(n.path("copy")); err != nil || st.Size() != 3<<20 {
		t.Errorf("the copy: %v, %v", st, err)
	}
	m.expect("before", "it")

	if err := n.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	read := make(chan error, 1)
	go func() {
		_, err := os.ReadFile(m.path("copy"))
		read <- err
	}()
	time.Sleep(5 * time.Second) // longer than the mount takes to notice
	if err := n.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err := <-read; err != nil {
		t.Errorf("a read over a pause of the node: %v", err)
	}
	m.write("after", "all is well")
	n.expect("after", "all is well")
	m.stop()
	n.stop()
}

// TestMountTimeout checks that with --patience a program gets an error during a longer outage.
func TestMountTimeout(t *testing.T) {
	n := startNode(t)
	m := n.mount("--patience", "300ms")
	n.kill()
	if _, err := os.ReadDir(m.path()); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Errorf("a look while the node is unreachable: %v", err)
	}
	if _, stderr, code := runWakefs(t, "mount", n.data, t.TempDir()); code != exitNoNode ||
		!strings.Contains(stderr, "no node responds") {
		t.Errorf("mounting a node that is unreachable: exit %d, %s", code, stderr)
	}
	n.start()
	m.eventually("it is back", func() error {
		_, err := os.ReadDir(m.path())
		return err
	})
	m.stop()
	n.stop()
}

// TestMountsAppend: programs on several mounts append to one file, some opening it for each record,
// some keeping it open. Each record is there once and whole.
func TestMountsAppend(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	m := n.mount()
	const writers, records = 8, 100
	var wg sync.WaitGroup
	for w := range writers {
		path := n.path("log")
		if w%2 == 1 {
			path = m.path("log")
		}
		wg.Go(func() {
			var kept *os.File
			for i := range records {
				f := kept
				if f == nil {
					var err error
					if f, err = os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644); err != nil {
						t.Error(err)
						return
					}
				}
				if w%4 > 1 {
					kept = f
				}
				if _, err := fmt.Fprintf(f, "writer %d record %03d %s.\n", w, i, strings.Repeat("x", i*w)); err != nil {
					t.Error(err)
				}
				if kept == nil || i == records-1 {
					if err := f.Close(); err != nil {
						t.Error(err)
					}
				} else if i%10 == 9 {
					if err := f.Sync(); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	wg.Wait()
	want := make(map[string]int)
	for w := range writers {
		for i := range records {
			want[fmt.Sprintf("writer %d record %03d %s.", w, i, strings.Repeat("x", i*w))]++
		}
	}
	for _, at := range []*testNode{n, m} {
		b, err := os.ReadFile(at.path("log"))
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")
		wrong := 0
		seen := make(map[string]int)
		for _, l := range lines {
			seen[l]++
			if seen[l] > want[l] {
				wrong++
				if wrong < 5 {
					t.Errorf("an unknown or duplicated line: %.80q", l)
				}
			}
		}
		if len(lines) != len(want) {
			t.Errorf("%d lines of %d, %d of them wrong", len(lines), len(want), wrong)
		}
	}
	m.stop()
	n.stop()
}

// TestMountWithToken checks that a token admits a machine, which can return without it until it is
// revoked. Then a new token admits it again.
func TestMountWithToken(t *testing.T) {
	detectRaces(t)
	addr := testkit.Addr(t)
	n := startNode(t, "--listen", addr)
	if out := n.ok("token", "list"); !strings.Contains(out, "No tokens") {
		t.Error(out)
	}
	token := strings.TrimSpace(n.ok("token", "add", "--all-files"))
	state := filepath.Join(n.dir, "state")
	m := n.mountAt(addr, "--token", token, "--state", state)
	m.write("f", "from elsewhere")
	n.expect("f", "from elsewhere")
	if err := os.WriteFile(m.path("big"), make([]byte, 9<<20), 0o644); err != nil {
		t.Error(err)
	}
	m.stop()

	if _, stderr, code := runWakefs(t, "mount", addr, t.TempDir(), "--token", token, "--state",
		t.TempDir()); code != exitFailed || !strings.Contains(stderr, "already used") {
		t.Errorf("a token that was used: exit %d, %s", code, stderr)
	}
	m = n.mountAt(addr, "--token", token, "--state", state) // the same machine again
	n.expect("f", "from elsewhere")
	asMachine := []string{"--node", addr, "--state", state}
	for _, command := range [][]string{
		{"watch", "--once", "--name", "it", "/copied"}, {"cp", m.path("f"), "wakefs:/copied"},
		{"watch", "--once", "--name", "it", "/copied", "--json"},
	} {
		out, stderr, code := runWakefs(t, append(command, asMachine...)...)
		if code != exitOK || command[len(command)-1] == "--json" && !strings.Contains(out, `"path":"/copied"`) {
			t.Errorf("%v: exit %d, %s%s", command, code, out, stderr)
		}
	}
	var members []trust.Member
	if err := json.Unmarshal([]byte(n.ok("token", "list", "--json")), &members); err != nil || len(members) != 1 ||
		members[0].Name == "" {
		t.Fatalf("%v, %v", members, err)
	}
	n.ok("token", "remove", members[0].ID)
	if err := os.WriteFile(m.path("late"), []byte("x"), 0o644); !errors.Is(err, syscall.EPERM) {
		t.Errorf("writing after the token was revoked: %v", err)
	}
	m.kill()
	m = n.mountAt(addr, "--token", strings.TrimSpace(n.ok("token", "add", "--all-files")), "--state", state)
	m.write("late", "with a new token")
	m.stop()
	n.stop()
}
