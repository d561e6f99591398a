package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/mount/posixtest"
)

// The rule of these tokens is judged in cmd/wakefs/internal/node, by TestFolderToken. These tests
// are about what the machine's user sees.

const labUID = 20010

// labMachine creates /inbox/lab, and returns a mount with a token for it that is not started yet.
func (n *testNode) labMachine(flags ...string) *testNode {
	n.t.Helper()
	testkit.NeedRoot(n.t) // to give a folder to another user
	n.must(os.MkdirAll(n.path("inbox/lab"), 0o755))
	n.must(os.Chown(n.path("inbox/lab"), labUID, labUID))
	token, _ := n.addToken(append([]string{"--folder", "/inbox/lab"}, flags...)...)
	m := newNode(n.t, "--state", n.t.TempDir(), "--token", token)
	m.at = n.listen()
	n.must(os.Chmod(m.dir, 0o755))
	return m
}

func (n *testNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *testNode) failsWith(what string, err error, want unix.Errno) {
	n.t.Helper()
	if !errors.Is(err, want) {
		n.t.Errorf("%s: %v, want %s", what, err, unix.ErrnoName(want))
	}
}

// asLab runs a shell script in the folder, as the token's user.
func (n *testNode) asLab(script string) string {
	n.t.Helper()
	cmd := exec.Command("sh", "-ec", `cd "$HOME"; `+script)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + n.path("inbox/lab")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: labUID, Gid: labUID}}
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

func (n *testNode) lists(dir, want string) {
	n.t.Helper()
	entries, err := os.ReadDir(n.path(dir))
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	if got := strings.Join(names, " "); got != want || err != nil {
		n.t.Errorf("/%s lists %q (%v), want %q", dir, got, err, want)
	}
}

func TestFolderTokenCommands(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	m := n.labMachine()
	n.write("secret", "not for the lab")
	add := func(flags ...string) []string { return append([]string{"token", "add"}, flags...) }
	n.says(exitUsage, add("--user", "1000"), "--user needs --folder")
	n.says(exitUsage, add("--folder", ""), "--folder is empty")
	n.says(exitUsage, add("--folder", "/inbox", "--quotas"), "cannot set quotas")
	n.says(exitFailed, add("--folder", "/absent"), "create the folder first")
	n.says(exitFailed, add("--folder", "/secret"), "name a folder")
	n.says(exitFailed, add("--folder", "/", "--user", "1000"), "without a folder")
	n.says(exitFailed, add("--folder", "/inbox"), "belongs to root")
	n.says(exitFailed, add("--folder", "/inbox", "--user", "root"), "cannot act as root")
	n.must(os.Symlink("triggers", n.path("scripts")))
	n.says(exitFailed, add("--folder", "/scripts", "--user", "1000"), "leads from there to /triggers")
	n.says(exitFailed, add("--folder", "/triggers", "--user", "1000"), "can save functions")
	n.says(exitOK, add("--folder", "/inbox", "--user", "1000"), "may not create files in /inbox")
	n.says(exitOK, []string{"token", "list"}, fmt.Sprint("only /inbox/lab, as uid ", labUID))

	n.says(exitFailed, append([]string{"mount", m.at, m.mnt, "--cache", t.TempDir()}, m.flags...), "token for one folder")
	asMachine := append([]string{"--node", m.at}, m.flags...)
	n.says(exitFailed, append([]string{"watch", "--once"}, asMachine...), "token is for one folder")
	n.says(exitFailed, append([]string{"cp", "wakefs:/secret", t.TempDir()}, asMachine...), "/secret")

	from, large := t.TempDir(), strings.Repeat("large enough for a stripe ", 10000)
	for _, name := range []string{"a", "b", "c"} {
		n.must(os.WriteFile(from+"/"+name, []byte(name+large), 0o644))
	}
	n.ok(append([]string{"cp", "-rT", from, "wakefs:/inbox/lab/copy"}, asMachine...)...)
	n.expect("inbox/lab/copy/c", "c"+large)

	// The last file cannot be created, so the others of its stripe are sent one by one.
	n.ok("quota", "add", n.path("inbox/lab"), "--files", "7")
	n.says(exitFailed, append([]string{"cp", "-rT", from, "wakefs:/inbox/lab/again"}, asMachine...), "quota")
	n.expect("inbox/lab/again/b", "b"+large)

	another, _ := n.addToken("--all-files")
	n.says(exitFailed, slices.Concat([]string{"cp", "wakefs:/secret", t.TempDir()}, asMachine, []string{"--token", another}),
		"the token is not used")

	m.start()
	for _, command := range [][]string{{"log"}, {"undo", "--since", "1m"}} {
		_, stderr, code := runWakefs(t, append(command, m.path("inbox/lab/copy/a"))...)
		if !strings.Contains(stderr, "for one folder") {
			t.Errorf("%s exits with %d: %s", command, code, stderr)
		}
	}

	t.Log("root copies another user's file")
	n.must(os.Chown(n.path("inbox/lab/copy/b"), 0, 0))
	if out, err := exec.Command("cp", m.path("inbox/lab/copy/b"), m.path("inbox/lab/copy/c")).CombinedOutput(); err != nil {
		t.Errorf("cp: %v: %s", err, out)
	}
	n.expect("inbox/lab/copy/c", "b"+large)

	reader := n.labMachine("--read-only", "--reusable")
	reader.start()
	reader.lists("", "inbox")
	reader.expect("inbox/lab/copy/a", "a"+large)
	n.must(unix.Mount("", reader.mnt, "", unix.MS_REMOUNT, ""))
	n.failsWith("a change with a read-only token", os.Remove(reader.path("inbox/lab/copy/a")), unix.EROFS)
}

func TestFolderTokenEnds(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	m := n.labMachine()
	n.must(os.Remove(n.path("inbox/lab")))
	n.must(os.Mkdir(n.path("inbox/lab"), 0o777))
	n.says(exitFailed, append([]string{"mount", m.at, m.mnt}, m.flags...), "token has been removed")

	token, _ := n.addToken("--all-files")
	n.says(exitFailed, []string{"token", "remove", token + "x"}, "no such token")
	n.ok("token", "remove", token)
	n.says(exitFailed, []string{"mount", m.at, m.mnt, "--state", t.TempDir(), "--token", token}, "token")
	if strings.Contains(n.log.String(), token) {
		t.Error("the node has logged a token")
	}
}

// The scripts' folder becomes a link after the token was made. Whoever can change where it leads,
// or what is there, can run code that is not confined.
func TestFolderTokenAndLinkedScripts(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	m := n.labMachine()
	m.start()
	m.asLab("mkdir sub")
	n.must(errors.Join(os.Rename(n.path("triggers"), n.path("scripts")), os.Symlink("inbox/lab", n.path("way"))))
	n.must(errors.Join(os.Symlink("/scripts", n.path("inbox/lab/back")), os.Symlink("loop", n.path("loop"))))

	for i, c := range []struct {
		target  string
		refused bool
	}{
		{"/inbox/lab", true}, {"inbox", true}, {"inbox/lab/sub", true}, {"inbox/lab/absent", true},
		{"way", true}, {"inbox/lab/back", true}, {"scripts/../inbox/./lab/", true},
		{"scripts", false}, {"absent", false}, {"loop", false},
	} {
		n.must(os.Symlink(c.target, n.path("next")))
		n.must(os.Rename(n.path("next"), n.path("triggers")))

		err := os.Mkdir(m.path(fmt.Sprint("inbox/lab/", i)), 0o755)
		if c.refused {
			m.failsWith("with a link to "+c.target, err, unix.EACCES)
			n.says(exitFailed, []string{"token", "add", "--folder", "/inbox/lab"}, "can save functions")
			continue
		}

		n.addToken("--folder", "/inbox/lab")
		if err != nil {
			t.Errorf("with a link to %s: %v", c.target, err)
		}
	}
}

func TestFolderTokenInTheConsole(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--web", testkit.Addr(t))
	n.ok("user", "add", "ada")
	n.must(os.MkdirAll(n.path("inbox/lab"), 0o755))
	b := newBrowser(t)
	b.logIn(n)
	b.open("/access")
	b.fill("#tokens [name=folder]", "/inbox/lab")
	b.fill("#tokens [name=user]", "ada")
	b.click("#addfoldertoken", "")
	b.see("p", "It reaches only /inbox/lab, as ada.")
	b.see("p", "may not create files in /inbox/lab")
	b.open("/access")
	b.see("#tokens td", "/inbox/lab as ada")
}

// moveOut is a function of root that archives what is dropped, and reports which links are refused.
const moveOut = `package main

import (
	"fmt"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /inbox/lab/drop/*
func Handle(c *wake.Context, e wake.Event) error {
	name := path.Base(e.Path)
	if name != "trap" {
		return c.Rename(e.Path, "/archive/"+name)
	}
	var followed []string
	if c.WriteFile("/inbox/lab/to-folder/planted", nil) == nil {
		followed = append(followed, "to-folder")
	}
	for _, link := range []string{"to-file", "to-archived", "moved", "left", "right", "kept"} {
		if _, err := c.ReadFile("/inbox/lab/" + link); err == nil {
			followed = append(followed, link)
		}
	}
	return c.WriteFile("/archive/trap", []byte(fmt.Sprint("followed: ", followed)))
}
`

func TestFolderTokenJourney(t *testing.T) {
	n := startNode(t, "--listen", testkit.Addr(t))
	m := n.labMachine()
	n.must(errors.Join(os.Mkdir(n.path("archive"), 0o755), os.Mkdir(n.path("inbox/other"), 0o777)))
	n.must(os.WriteFile(n.path("secret"), []byte("not for the lab"), 0o600))
	n.deploy("archive", moveOut)
	m.start()
	large := strings.Repeat("large enough for two stripes ", 200000)

	m.lists("", "inbox")
	m.lists("inbox", "lab")
	_, err := os.Stat(m.path(".past"))
	m.failsWith("the past", err, unix.ENOENT)
	m.failsWith("a folder beside it", os.Mkdir(m.path("inbox/other"), 0o755), unix.EACCES)
	m.write("inbox/lab/large", large)
	n.expect("inbox/lab/large", large)
	n.write("inbox/lab/from-node", large)
	m.expect("inbox/lab/from-node", large)
	m.failsWith("taking root's file", os.Chown(m.path("inbox/lab/from-node"), labUID, labUID), unix.EPERM)
	_, err = os.OpenFile(m.path("inbox/lab/from-node"), os.O_WRONLY, 0)
	m.failsWith("opening root's file for writing", err, unix.EACCES)

	t.Log("programs")
	for program, script := range map[string]string{
		"git": `git init -q a; echo one >a/f; git -C a add f; git -C a -c user.name=a -c user.email=a@b commit -qm one
			git clone -q a b; git -C b gc -q; git -C b fsck --strict; cmp a/f b/f; rm -rf a b`,
		"sqlite3": `sqlite3 db 'create table t(x); insert into t values (randomblob(100000))'
			test "$(sqlite3 db 'pragma integrity_check')" = ok`,
	} {
		if _, err := exec.LookPath(program); err != nil {
			t.Errorf("%s is not installed", program)
		}
		m.asLab(script)
	}
	if got := m.asLab(`mkdir -p d/e; echo kept >d/e/f; exec 3<>d/e/f; rm -r d; sleep 3; cat <&3; echo more >&3`); got != "kept\n" {
		t.Errorf("an open file in a removed folder has %q", got)
	}

	t.Log("locks")
	var files [2]*os.File
	for i, on := range []*testNode{m, n} {
		files[i], err = os.Open(on.path("inbox/lab/large"))
		n.must(err)
		defer files[i].Close()
	}
	for _, order := range [][2]*os.File{{files[0], files[1]}, {files[1], files[0]}} {
		n.must(unix.Flock(int(order[0].Fd()), unix.LOCK_EX))
		n.failsWith("a second lock", unix.Flock(int(order[1].Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
		n.must(unix.Flock(int(order[0].Fd()), unix.LOCK_UN))
	}
	n.must(os.Remove(n.path("inbox/lab/large")))
	if _, err := files[0].ReadAt(make([]byte, 10), int64(len(large)-10)); err != nil {
		t.Errorf("reading an open file that another mount has deleted: %v", err)
	}

	t.Log("functions")
	m.asLab(`mkdir drop; echo scan >drop/scan`)
	n.expect("archive/scan", "scan\n")
	for _, link := range []string{"of-root", "left", "right", "kept"} {
		n.must(os.Symlink("/secret", n.path("inbox/lab", link)))
	}
	m.asLab(`mv of-root moved`)
	m.must(unix.Renameat2(unix.AT_FDCWD, m.path("inbox/lab/left"), unix.AT_FDCWD, m.path("inbox/lab/right"),
		unix.RENAME_EXCHANGE))
	m.failsWith("a hard link to root's symbolic link",
		os.Link(m.path("inbox/lab/kept"), m.path("inbox/lab/second")), unix.EPERM)
	m.asLab(`ln -s /secret to-file; ln -s ../../archive to-folder; ln -s /archive/scan to-archived; echo >drop/trap`)
	n.expect("archive/trap", "followed: [kept]")
	m.lists("inbox/lab/drop", "trap")
	m.failsWith("a hard link to root's file", os.Link(m.path("inbox/lab/from-node"), m.path("inbox/lab/x")), unix.EPERM)

	// A file that is taken away while it is written is completed, and holds nothing up.
	f, err := os.Create(m.path("inbox/lab/taken"))
	n.must(err)
	n.must(os.Rename(n.path("inbox/lab/taken"), n.path("archive/taken")))
	_, err = f.WriteString("late")
	m.must(errors.Join(err, f.Close()))
	n.must(os.Rename(n.path("archive/taken"), n.path("inbox/lab/drop/back")))
	n.expect("archive/back", "late")

	t.Log("a crash of the node")
	m.write("inbox/lab/before", large)
	n.kill()
	n.start()
	m.write("inbox/lab/after", "")
	m.expect("inbox/lab/before", large)

	t.Log("a quota, and another name")
	n.ok("quota", "add", n.path("inbox/lab"), "8MiB")
	m.failsWith("exceeding the quota", os.WriteFile(m.path("inbox/lab/over"), []byte(large), 0o644), unix.EDQUOT)
	n.must(os.Rename(n.path("inbox"), n.path("intake")))
	m.lists("", "intake")
	m.expect("intake/lab/drop/trap", "\n")
	n.says(exitOK, []string{"token", "list"}, "only /intake/lab")
	n.says(exitOK, []string{"fsck"}, "clean")
}

// TestFolderTokenOutages has a file open and locked while the mount's process and the leader die.
func TestFolderTokenOutages(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	leader := nodes[0].leader(nodes[:]...)
	other := without(nodes[:], leader)[0]
	m := leader.labMachine().keep()
	part := strings.Repeat("large enough for a stripe ", 10000)
	f, err := os.Create(m.path("inbox/lab/log"))
	m.must(err)
	defer f.Close()
	m.must(unix.Flock(int(f.Fd()), unix.LOCK_EX))

	for _, outage := range []func(){func() { m.restart(syscall.SIGKILL) }, leader.kill} {
		_, err := f.WriteString(part)
		m.must(errors.Join(err, f.Sync()))
		_, err = f.WriteString(part)
		m.must(err)
		outage()
		m.write("inbox/lab/new", part)
	}
	m.must(f.Sync())
	other.expect("inbox/lab/log", strings.Repeat(part, 4))
	m.expect("inbox/lab/log", strings.Repeat(part, 4))

	rival, err := os.Open(other.path("inbox/lab/log"))
	m.must(err)
	defer rival.Close()
	m.failsWith("a second lock", unix.Flock(int(rival.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// TestPosixWithFolderToken runs the cases that need no root, and those with thousands of files only
// if WAKEFS_BIG is 1.
func TestPosixWithFolderToken(t *testing.T) {
	n := startNode(t, "--listen", testkit.Addr(t))
	m := n.labMachine()
	m.start()
	o := posixtest.Options{Slow: true, Shared: true, OneUser: true, NoHardLinks: true}
	o.Without = []string{"privilege"}
	if os.Getenv("WAKEFS_BIG") != "1" {
		o.Without = append(o.Without, "readdir", "dir", "name", "concurrent")
	}
	posixtest.Run(t, m.path("inbox/lab"), o)
	n.says(exitOK, []string{"fsck"}, "clean")
}
