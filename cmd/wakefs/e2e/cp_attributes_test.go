package e2e

import (
	"encoding/binary"
	"errors"
	"fmt"
	iofs "io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// acl returns an ACL that gives the owner and user 1234 all that the mask allows, and the file's
// group only read access.
func acl(mask uint16) []byte {
	b := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{
		{0x01, 7, ^uint32(0)}, {0x02, 7, 1234}, {0x04, 4, ^uint32(0)}, {0x10, uint32(mask), ^uint32(0)},
		{0x20, 0, ^uint32(0)},
	} {
		b = binary.LittleEndian.AppendUint16(b, uint16(e[0]))
		b = binary.LittleEndian.AppendUint16(b, uint16(e[1]))
		b = binary.LittleEndian.AppendUint32(b, e[2])
	}
	return b
}

// attributes lists the owners, modes and extended attributes in a tree.
func attributes(t *testing.T, dir string) (list []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(p string, _ iofs.DirEntry, err error) error {
		var st unix.Stat_t
		if err = errors.Join(err, unix.Lstat(p, &st)); err != nil {
			return err
		}
		rel, _ := filepath.Rel(dir, p)
		s := fmt.Sprintf("%s %o %d:%d", rel, st.Mode, st.Uid, st.Gid)
		names := make([]byte, 4096)
		n, err := unix.Llistxattr(p, names)
		if err != nil {
			return err
		}
		sorted := strings.Split(string(names[:n]), "\x00")
		slices.Sort(sorted)
		for _, name := range sorted[1:] {
			v := make([]byte, 4096)
			n, err := unix.Lgetxattr(p, name, v)
			if err != nil {
				return err
			}
			s += fmt.Sprintf(" %s=%x", name, v[:n])
		}
		list = append(list, s)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func sameAttributes(t *testing.T, a, b string) {
	t.Helper()
	x, y := attributes(t, a), attributes(t, b)
	for i := range x {
		if i >= len(y) || x[i] != y[i] {
			t.Errorf("%s differs from %s:\n%s\n%s", b, a, x[i], strings.Join(y[min(i, len(y)):min(i+1, len(y))], ""))
		}
	}
}

// TestCopyAttributes checks that a copy has exactly its source's ACLs and extended attributes, in
// both directions. Without the ACL, the file's group would gain the rights of a named user.
func TestCopyAttributes(t *testing.T) {
	testkit.NeedRoot(t) // only root sets all attributes
	n := startNode(t)
	src := n.path("../src")
	capable := binary.LittleEndian.AppendUint32(nil, 0x02000001) // cap_net_bind_service=ep
	capable = append(binary.LittleEndian.AppendUint32(capable, 1<<10), make([]byte, 12)...)
	set := func(name, attr string, value []byte) {
		t.Helper()
		if err := unix.Setxattr(filepath.Join(src, name), attr, value, 0); err != nil {
			t.Fatalf("%s of %s: %v", attr, name, err)
		}
	}
	for _, name := range []string{"plain", "small", "large", "closed/in", "handing/before", "handing/down/plain"} {
		p := filepath.Join(src, name)
		size := 10
		if name == "large" {
			size = 1 << 20
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, make([]byte, size), 0o640)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"small", "large"} {
		set(name, "user.note", []byte("mine"))
		set(name, "trusted.note", []byte("root's"))
		set(name, "security.capability", capable)
		set(name, "system.posix_acl_access", acl(6))
	}
	set("closed", "system.posix_acl_access", acl(5))
	set("closed", "user.empty", nil)
	set("handing", "system.posix_acl_default", acl(7))
	if err := errors.Join(os.WriteFile(filepath.Join(src, "handing/after"), nil, 0o666),
		os.Mkdir(filepath.Join(src, "handing/dir"), 0o777), os.Chmod(filepath.Join(src, "closed"), 0o550)); err != nil {
		t.Fatal(err)
	}
	n.ok("cp", "-r", src, "wakefs:/")
	sameAttributes(t, src, n.path("src"))
	n.ok("cp", "-r", "wakefs:/src", n.path("../back"))
	sameAttributes(t, src, n.path("../back"))

	// A copy does not inherit its folder's default ACL.
	for _, dir := range []string{n.path("heirs"), n.path("../heirs")} {
		if err := errors.Join(os.Mkdir(dir, 0o755), unix.Setxattr(dir, "system.posix_acl_default", acl(7), 0)); err != nil {
			t.Fatal(err)
		}
	}
	n.ok("cp", "-r", src, "wakefs:/heirs")
	sameAttributes(t, src, n.path("heirs/src"))
	n.ok("cp", "-r", "wakefs:/src", n.path("../heirs"))
	sameAttributes(t, src, n.path("../heirs/src"))

	// On a file system without ACLs, the group must not gain what the mask allows, and one line
	// warns of it.
	poor := n.path("../poor")
	if err := errors.Join(os.Mkdir(poor, 0o755), unix.Mount("none", poor, "ramfs", 0, "")); err != nil {
		t.Fatal(err)
	}
	defer unix.Unmount(poor, 0) // it holds nothing else
	_, output, code := n.run("cp", "-r", "wakefs:/src", poor)
	if st, err := os.Stat(filepath.Join(poor, "src/small")); code != 0 || err != nil || st.Mode() != 0o740 ||
		strings.Count(output, "\n") != 1 {
		t.Errorf("exit code %d, %v, %v:\n%s", code, st.Mode(), err, output)
	}
	n.stop()
}

// TestCopyHardLinks checks that hard links are preserved, even if an earlier copy stopped after the
// first name or created separate files.
func TestCopyHardLinks(t *testing.T) {
	n := startNode(t)
	src := n.path("../src")
	for name, size := range map[string]int{"small": 10, "large": 1 << 20} {
		if err := errors.Join(os.MkdirAll(filepath.Join(src, "more"), 0o755),
			os.WriteFile(filepath.Join(src, name), make([]byte, size), 0o644),
			os.Link(filepath.Join(src, name), filepath.Join(src, "more", name)),
			os.Link(filepath.Join(src, name), filepath.Join(src, "again "+name))); err != nil {
			t.Fatal(err)
		}
	}
	linked := func(dir string) {
		t.Helper()
		same(t, src, dir)
		for _, name := range []string{"small", "large"} {
			var a, b, c unix.Stat_t
			if err := errors.Join(unix.Stat(filepath.Join(dir, name), &a), unix.Stat(filepath.Join(dir, "more", name), &b),
				unix.Stat(filepath.Join(dir, "again "+name), &c)); err != nil {
				t.Fatal(err)
			}
			if a.Ino != b.Ino || a.Ino != c.Ino || a.Nlink != 3 {
				t.Errorf("%s in %s: inodes %d, %d and %d, %d names", name, dir, a.Ino, b.Ino, c.Ino, a.Nlink)
			}
		}
	}
	in, out := n.path("src"), n.path("../out/src")
	if err := os.Mkdir(filepath.Dir(out), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ from, to, made string }{{src, "wakefs:/", in}, {"wakefs:/src", filepath.Dir(out), out}} {
		n.ok("cp", "-r", c.from, c.to)
		linked(c.made)
		if err := errors.Join(os.Remove(filepath.Join(c.made, "more/small")), os.Remove(filepath.Join(c.made, "large")),
			os.WriteFile(filepath.Join(c.made, "large"), nil, 0o644)); err != nil {
			t.Fatal(err)
		}
		n.ok("cp", "-r", c.from, c.to)
		linked(c.made)
		if out := n.ok("cp", "-r", c.from, c.to); !strings.HasPrefix(out, "0 files") {
			t.Errorf("a third copy: %s", out)
		}
	}
	if out := n.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	n.stop()
}

// TestCopyChangedAttributes checks that a repeated copy updates modes, owners and attributes. A
// file that was made private must not stay readable in its copy.
func TestCopyChangedAttributes(t *testing.T) {
	testkit.NeedRoot(t) // only root changes owners
	n := startNode(t)
	src, out := n.path("../src"), n.path("../out")
	at := func(name string) string { return filepath.Join(src, name) }
	if err := errors.Join(os.MkdirAll(at("dir"), 0o755), os.Mkdir(out, 0o755), os.Symlink("dir", at("link"))); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"private", "given", "opened", "closed", "program", "same", "dir/noted"} {
		if err := os.WriteFile(at(name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	capable := append([]byte{1, 0, 0, 2, 0, 4}, make([]byte, 14)...) // cap_net_bind_service=ep
	if err := errors.Join(unix.Setxattr(at("closed"), "system.posix_acl_access", acl(6), 0),
		unix.Setxattr(at("program"), "security.capability", capable, 0)); err != nil {
		t.Fatal(err)
	}
	copied := func() (in, back string) {
		t.Helper()
		in = n.ok("cp", "-r", src, "wakefs:/")
		back = n.ok("cp", "-r", "wakefs:/src", out)
		sameAttributes(t, src, n.path("src"))
		sameAttributes(t, src, filepath.Join(out, "src"))
		return in, back
	}
	copied()
	if err := errors.Join(
		os.Chmod(at("private"), 0o600), os.Chown(at("given"), 12, 34), os.Lchown(at("link"), 12, 34),
		os.Chown(at("dir"), 12, 34), unix.Setxattr(at("opened"), "system.posix_acl_access", acl(6), 0),
		unix.Removexattr(at("closed"), "system.posix_acl_access"), unix.Removexattr(at("program"), "security.capability"),
		unix.Setxattr(at("dir/noted"), "user.note", []byte("new"), 0),
	); err != nil {
		t.Fatal(err)
	}
	for _, output := range []string{"; 7 only got a new mode", "; 8 unchanged"} {
		in, back := copied()
		for _, text := range []string{in, back} {
			if !strings.HasPrefix(text, "0 files") || !strings.Contains(text, output) {
				t.Errorf("not %q: %s", output, text)
			}
		}
	}
	n.stop()
}

// TestCopyIntoSetGID checks that what root copies into a setgid folder keeps its own group, and
// that folders do not become setgid.
func TestCopyIntoSetGID(t *testing.T) {
	testkit.NeedRoot(t) // only root keeps owners
	n := startNode(t)
	src := n.path("../src")
	if err := errors.Join(os.MkdirAll(filepath.Join(src, "dir/in it"), 0o755), os.Mkdir(filepath.Join(src, "team"), 0o755),
		os.Chown(filepath.Join(src, "team"), 0, 55), os.Chmod(filepath.Join(src, "team"), 0o755|os.ModeSetgid),
		os.Symlink("dir", filepath.Join(src, "link"))); err != nil {
		t.Fatal(err)
	}
	for name, size := range map[string]int{
		"small": 10, "large": 1 << 20, "dir/in it/small": 10, "team/root's": 10, "team/the team's": 10,
	} {
		if err := os.WriteFile(filepath.Join(src, name), make([]byte, size), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(filepath.Join(src, "team/root's"), 0, 0); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{n.path("shared"), n.path("../shared")} {
		if err := errors.Join(os.Mkdir(dir, 0o755), os.Chown(dir, 0, 77), os.Chmod(dir, 0o775|os.ModeSetgid)); err != nil {
			t.Fatal(err)
		}
	}
	n.ok("cp", "-r", src, "wakefs:/shared")
	sameAttributes(t, src, n.path("shared/src"))
	n.ok("cp", "-r", "wakefs:/shared/src", n.path("../shared"))
	sameAttributes(t, src, n.path("../shared/src"))
	n.stop()
}

// TestCopyAttributesOfUser checks that an ordinary user's copy keeps attributes even on read-only
// files, and takes the group of a setgid folder.
func TestCopyAttributesOfUser(t *testing.T) {
	testkit.NeedRoot(t) // only root can be another user
	const user, team = 20001, 20077
	at := testkit.Addr(t)
	n := startNode(t, "--listen", at)
	home, src := n.path("../home"), n.path("../home/src")
	for name, size := range map[string]int{"small": 10, "plain": 10, "dir/deep/large": 1 << 20} {
		p := filepath.Join(src, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, make([]byte, size), 0o644)); err != nil {
			t.Fatal(err)
		}
		if name != "plain" {
			if err := errors.Join(unix.Setxattr(p, "user.note", []byte("mine"), 0),
				unix.Setxattr(p, "system.posix_acl_access", acl(6), 0)); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chmod(p, 0o440); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(unix.Setxattr(filepath.Join(src, "dir"), "user.note", []byte("mine"), 0),
		os.Mkdir(n.path("team"), 0o755), os.Chown(n.path("team"), user, team), os.Chmod(n.path("team"), 0o775|os.ModeSetgid),
		os.Chmod(n.dir, 0o711)); err != nil {
		t.Fatal(err)
	}
	if err := filepath.WalkDir(home, func(p string, _ iofs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(p, user, team))
	}); err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(n.ok("token", "add", "--all-files"))
	for _, c := range [][2]string{{src, "wakefs:/team"}, {"wakefs:/team/src", filepath.Join(home, "back")}} {
		cmd := wakefsCommand(t.Context(), "cp", "-r", "--node", at, "--token", token, c[0], c[1])
		cmd.Env = append(cmd.Env, "HOME="+home)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user, Groups: []uint32{team}}}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	sameAttributes(t, src, n.path("team/src"))
	if err := filepath.WalkDir(filepath.Join(home, "back"), func(p string, _ iofs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(p, user, team))
	}); err != nil {
		t.Fatal(err)
	}
	sameAttributes(t, src, filepath.Join(home, "back"))
	n.stop()
}
