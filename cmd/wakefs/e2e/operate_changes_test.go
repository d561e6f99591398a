package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// logs waits for a line of the node's log that matches a pattern.
func (n *testNode) logs(pattern string) {
	n.t.Helper()
	n.eventually("the log has "+pattern, func() error {
		if !regexp.MustCompile(pattern).MatchString(n.log.String()) {
			return fmt.Errorf("it has only:\n%s", n.log)
		}
		return nil
	})
}

// TestMachineThatOnlyMounts runs commands without --data, and checks who the node's log names.
func TestMachineThatOnlyMounts(t *testing.T) {
	at := testkit.Addr(t)
	n := startNode(t, "--disks", "1", "--listen", at)
	n.ok("history", "on", "--min-age", "0s")
	n.says(exitOK, []string{"history", "keep", "--trash", "30d"}, "the trash for 30d, automatic snapshots for 14d")
	token, id := n.addToken("--all-files")
	readToken, _ := n.addToken("--all-files", "--read-only")
	state := t.TempDir()
	desk := n.mountAt(at, "--state", state, "--token", token)
	readers := []*testNode{n.mountAt(at, "--state", t.TempDir(), "--token", readToken), n.mountAt(at, "--state", state, "--read-only")}
	t.Setenv("WAKEFS_DATA", "")
	t.Setenv("WAKEFS_CONFIG", desk.dir+"/none")
	says := func(code int, text string, args ...string) {
		t.Helper()
		if stdout, stderr, got := runWakefs(t, args...); got != code || !strings.Contains(stdout+stderr, text) {
			t.Fatalf("wakefs %v: exit %d, want %d and %q\n%s%s", args, got, code, text, stdout, stderr)
		}
	}

	desk.script("echo text >mnt/report && sync mnt/report && mkdir mnt/.past/before && rm mnt/report && sync mnt")
	for _, m := range readers {
		says(exitOK, m.path(".past/deleted/report"), "log", m.path("report"))
		says(exitFailed, "read-only", "undo", m.path("report"), "--since", "5m")
		says(exitFailed, "read-only", "cp", n.data+"/node.json", m.path("copy"))
	}
	says(exitOK, "1 change undone", "undo", desk.path("report"), "--since", "before")
	n.expect("report", "text\n")
	says(exitOK, "", "cp", desk.path("report"), desk.dir+"/copy")
	says(exitNoNode, "run this command on a node, such as "+at, "history", "remove", desk.path("report"))
	says(exitFailed, "run this command on a node, such as "+at, "quota", desk.mnt, "1GiB")
	says(exitNoNode, "add --data "+n.data, "log", n.path("report"))
	says(exitNoNode, "run this command on a node", "status")

	desk.script("rmdir mnt/.past/before && sync mnt")
	const secret = "not-for-the-log"
	add := wakefsCommand(t.Context(), "secret", "add", "password", "--data", n.data)
	add.Stdin = strings.NewReader(secret)
	if out, err := add.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.ok("token", "remove", id)
	user, machine := fmt.Sprintf(`who="[^"]*uid %d, pid [^"]*"`, os.Geteuid()), `who="[^"]*\(mount `+id+`\)[^"]*"`
	n.logs(user + " action=token.new .*id=" + id)
	n.logs("action=admit id=" + id)
	n.logs(machine + ` action=undo path="/report"`)
	n.logs(machine + " action=snapshot.delete name=before")
	n.logs(user + " action=secret.set name=password")
	n.logs(user + " action=token.revoke id=" + id)
	if log := n.log.String(); strings.Contains(log, secret) || strings.Contains(log, token[len(token)-20:]) {
		t.Errorf("the log has a secret:\n%s", log)
	}
	desk.kill()
	readers[1].kill()
}

// TestJoinAfterStartAlone follows the advice of the first refusal, and needs no other.
func TestJoinAfterStartAlone(t *testing.T) {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at)
	n := newNode(t)
	n.flags = []string{"--disk", n.dir + "/disk 1", "--disk", n.dir + "/disk2", "--listen", testkit.Addr(t)}
	n.start()
	n.stop()
	token, _ := first.addToken("--role", "node")

	_, refusal, _ := n.run(append([]string{"up", "--join", testkit.Addr(t), "--token", token}, n.flags...)...)
	if !strings.Contains(refusal, "no node responds") || strings.Contains(refusal, "rm -rf") {
		t.Errorf("while the other node may be of the same file system: %s", refusal)
	}
	n.flags = append(n.flags, "--join", at, "--token", token)
	_, refusal, _ = n.run(append([]string{"up"}, n.flags...)...)
	cure := fmt.Sprintf("rm -rf %s/* '%s/disk 1'/* %[2]s/disk2/*", n.data, n.dir)
	if !strings.Contains(refusal, cure+"\n") {
		t.Fatalf("it does not advise %s: %s", cure, refusal)
	}
	if out, err := exec.Command("sh", "-c", cure).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	n.start()
	first.write("file", "shared")
	n.expect("file", "shared")
}

func TestRemovedDiskIsErased(t *testing.T) {
	n := newNode(t)
	disks := []string{n.dir + "/1", n.dir + "/2", n.dir + "/3", n.dir + "/4"}
	for _, d := range disks {
		n.flags = append(n.flags, "--disk", d)
	}
	n.start()
	files := n.writeBlocks("f")
	n.stop() // which copies the metadata to the disks
	n.start()
	if err := os.WriteFile(disks[0]+"/notes.txt", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.says(exitOK, []string{"disk", "remove", disks[0]}, "It is not erased", "--erase")

	// The removed disk may be the last hope of data that cannot be read.
	for _, d := range disks[1:3] {
		mustMove(t, d, d+".away")
	}
	n.eventually("data is unreadable", func() error {
		if n.status().Unreadable == 0 {
			return fmt.Errorf("all is readable")
		}
		return nil
	})
	if _, stderr, code := n.run("disk", "remove", disks[0], "--erase"); code == exitOK || !strings.Contains(stderr, "cannot be read") {
		t.Errorf("exit %d: %s", code, stderr)
	}
	if left, _ := filepath.Glob(disks[0] + "/metadata/*"); len(left) == 0 {
		t.Fatal("the disk has no copy of the metadata")
	}
	for _, d := range disks[1:3] {
		mustMove(t, d+".away", d)
	}
	n.eventually("the cluster is healthy", func() error {
		if st := n.status(); !st.Healthy {
			return fmt.Errorf("%+v", st.Problems)
		}
		return nil
	})

	n.says(exitOK, []string{"disk", "remove", disks[0], "--erase"}, "overwritten and deleted", "SSD")
	if left, _ := filepath.Glob(disks[0] + "/*"); len(left) != 1 || filepath.Base(left[0]) != "notes.txt" {
		t.Errorf("%q are left", left)
	}
	n.checkReleased(disks[0])
	n.readBlocks(files)
	n.says(exitOK, []string{"fsck"}, "clean")
}
