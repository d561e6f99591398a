package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// addToken returns a new token and its ID.
func (n *testNode) addToken(flags ...string) (text, id string) {
	n.t.Helper()
	var token admin.Token
	if err := json.Unmarshal([]byte(n.ok(append([]string{"token", "add", "--json"}, flags...)...)), &token); err != nil {
		n.t.Fatal(err)
	}
	return token.Text, token.Member.ID
}

func TestTokenNeedsScope(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	for _, add := range []string{"token", "token add", "token add --role mount", "token add --reusable --read-only"} {
		n.says(exitUsage, strings.Fields(add), "--folder PATH, --all-files, or --role node")
	}
	n.says(exitUsage, strings.Fields("token add --all-files --folder /inbox"), "give one")
	n.says(exitOK, []string{"token", "list"}, "No tokens")

	n.write("private", "text")
	n.must(os.Chmod(n.path("private"), 0o600))
	token, _ := n.addToken("--all-files")
	m := n.mountAt(n.listen(), "--token", token, "--state", t.TempDir())
	m.expect("private", "text")
	m.stop()
}

func TestReusableToken(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, "--disks", "1", "--listen", at)
	other := n.join(at)
	n.says(exitUsage, []string{"token", "add", "--reusable", "--role", "node"}, "are for mounts")
	token, id := other.addToken("--all-files", "--reusable")
	var mounts []*testNode
	for _, addr := range []string{at, at, other.listen()} {
		m := newNode(t, "--state", t.TempDir(), "--token", token)
		m.at = addr
		mounts = append(mounts, m)
	}
	startAll(mounts...)
	for i, m := range mounts {
		m.write(fmt.Sprint(i), "admitted")
		n.expect(fmt.Sprint(i), "admitted")
	}

	// One machine restarts with the same token, and one with its replacement.
	next, _ := n.addToken("--all-files", "--reusable")
	mounts[0].stop()
	mounts[1].stop()
	mounts[0].flags = append(mounts[0].flags, "--token", next)
	startAll(mounts[0], mounts[1])
	n.says(exitOK, []string{"token", "list"}, "by 3 machines; reusable\n", "by 1 machine; reusable\n", "with the token "+id)

	other.ok("token", "remove", id)
	for _, m := range mounts[1:] {
		m.eventually("the machine is refused", func() error {
			if err := os.WriteFile(m.path("late"), []byte("x"), 0o644); !errors.Is(err, unix.EPERM) {
				return fmt.Errorf("writing: %v", err)
			}
			return nil
		})
		m.kill()
	}
	n.says(exitFailed, append([]string{"mount", at, t.TempDir()}, mounts[1].flags...), "it was revoked")
	if list := n.ok("token", "list"); strings.Contains(list, id) {
		t.Errorf("the token or its machines are still listed:\n%s", list)
	}
	mounts[0].write("kept", "with the next token")
	n.expect("kept", "with the next token")
}

func TestReadOnlyToken(t *testing.T) {
	at, state := testkit.Addr(t), t.TempDir()
	n := startNode(t, "--listen", at)
	n.says(exitUsage, []string{"token", "--read-only", "--quotas"}, "cannot set quotas")
	content := strings.Repeat("large enough for a stripe ", 10000)
	n.write("file", "first")
	token, _ := n.addToken("--all-files", "--read-only")
	asMachine := []string{"--node", at, "--state", state}
	copied := t.TempDir() + "/copied"
	n.ok(append([]string{"cp", "wakefs:/file", copied, "--token", token}, asMachine...)...)
	n.says(exitFailed, append([]string{"cp", copied, "wakefs:/new"}, asMachine...), "read-only token")
	n.says(exitFailed, append([]string{"watch", "--once", "--name", "it"}, asMachine...), "read-only token")

	m := n.mountAt(at, "--state", state)
	m.expect("file", "first")
	n.write("file", content)
	m.expect("file", content)
	var st unix.Statfs_t
	if err := unix.Statfs(m.mnt, &st); err != nil || st.Flags&unix.ST_RDONLY == 0 {
		t.Errorf("the mount has the flags %#x: %v", st.Flags, err)
	}
	for i, on := range []*testNode{m, n} { // a reader's lock holds up a writer on another mount
		f, err := os.Open(on.path("file"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		how, want := []int{unix.LOCK_SH, unix.LOCK_EX}[i], []error{nil, unix.EWOULDBLOCK}[i]
		if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); !errors.Is(err, want) {
			t.Errorf("locking %s: %v, want %v", f.Name(), err, want)
		}
	}

	refusesChanges := func() {
		t.Helper()
		for what, err := range map[string]error{
			"create":    os.WriteFile(m.path("new"), []byte(content), 0o644),
			"overwrite": os.WriteFile(m.path("file"), []byte("x"), 0o644),
			"mkdir":     os.Mkdir(m.path("folder"), 0o755),
			"snapshot":  os.Mkdir(m.path(".past/snapshot"), 0o755),
			"rename":    os.Rename(m.path("file"), m.path("moved")),
			"remove":    os.Remove(m.path("file")),
		} {
			if !errors.Is(err, unix.EROFS) {
				t.Errorf("%s: %v, want EROFS", what, err)
			}
		}
	}
	refusesChanges()
	if os.Geteuid() == 0 { // the node refuses what the kernel no longer does
		if err := unix.Mount("", m.mnt, "", unix.MS_REMOUNT, ""); err != nil {
			t.Fatal(err)
		}
		refusesChanges()
	}
	n.expect("file", content)
	if entries, err := os.ReadDir(n.mnt); err != nil || len(entries) != 2 { // file, triggers
		t.Errorf("the node has %v: %v", entries, err)
	}
}

// asMachine returns the flags with which a command reaches the node over TCP, with a new token.
func (n *testNode) asMachine() []string {
	n.t.Helper()
	token, _ := n.addToken("--all-files")
	return []string{"--node", n.listen(), "--state", n.t.TempDir(), "--token", token}
}

func TestLoopbackNeedsAToken(t *testing.T) {
	n := startNode(t, "--listen", testkit.Addr(t))
	n.write("private", "salary")
	copied := filepath.Join(t.TempDir(), "copy")
	n.says(exitFailed, []string{"cp", "--node", n.listen(), "--state", t.TempDir(), "wakefs:/private", copied}, "token add")

	plain := wire.NewMetaClient(wire.ClientOptions{Dial: wire.NetDialer(nil)}, n.listen())
	defer plain.Close()
	if _, err := plain.OpenSession(t.Context(), "without TLS"); err == nil {
		t.Error("a session opens without TLS")
	}
	n.ok(append([]string{"cp", "wakefs:/private", copied}, n.asMachine()...)...)
}
