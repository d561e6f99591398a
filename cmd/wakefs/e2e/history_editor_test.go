package e2e

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// saveAsVim saves a file with the system calls of vim, all in this process.
func saveAsVim(name, content string) error {
	return errors.Join(os.Rename(name, name+"~"), os.WriteFile(name, []byte(content), 0o644), os.Remove(name+"~"))
}

// TestSaveWithBackupFile checks that history takes an editor's three steps for one replacement.
func TestSaveWithBackupFile(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Chmod(n.dir, 0o755))
	check(exec.Command("sh", "-c", `cd "$0" && mkdir d && printf old >d/undone && printf old >d/closed`, n.mnt).Run())
	check(saveAsVim(n.path("d/undone"), "new"))
	check(saveAsVim(n.path("d/closed"), "new"))

	if log := n.ok("log", n.path("d/undone")); !strings.Contains(log, ".past/deleted/d/undone") {
		t.Errorf("the log lacks the former version:\n%s", log)
	}
	n.ok("undo", n.path("d/undone"), "--since", "1h", "--overwritten")
	content, err := os.ReadFile(n.path("d/undone"))
	if err != nil || string(content) != "old" {
		t.Errorf("after the undo the file has %q, %v", content, err)
	}
	entries, err := os.ReadDir(n.path("d"))
	if err != nil || len(entries) != 2 {
		t.Errorf("after the undo the folder has %v, %v", entries, err)
	}

	check(os.Chmod(n.path("d/closed"), 0o600))
	check(os.Rename(n.path("d/closed"), n.path("d/renamed")))
	former := n.path(".past/deleted/d/closed")
	content, err = os.ReadFile(former)
	if err != nil || string(content) != "old" {
		t.Fatalf("the trash has %q, %v", content, err)
	}
	cat := exec.Command("cat", former)
	cat.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1002, Gid: 1002}}
	out, err := cat.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "ermission denied") {
		t.Errorf("another user reads the past of a private file: %q, %v", out, err)
	}
}

func TestSaveOfFileWithOtherLinks(t *testing.T) {
	n := startNode(t)
	n.prints(`mkdir d && printf old >d/f && ln d/f d/link && ln d/f d/spare`, "")
	if err := saveAsVim(n.path("d/f"), "new"); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(n.path("d/spare")); err != nil { // a deletion, and no part of the save
		t.Fatal(err)
	}
	n.ok("undo", n.path("d/spare"), "--since", "1h")
	n.prints(`cat d/f d/link d/spare`, "newoldold")
	n.ok("undo", n.path("d/f"), "--since", "1h", "--overwritten")
	n.prints(`echo $(ls d) $(cat d/f) $(stat -c %h d/f)`, "f link spare old 3\n")
}
