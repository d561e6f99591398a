package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

const (
	smbEnded = "the SMB connection ended in the middle of a copy"
	smbHole  = "before it had sent all parts"
)

// TestSambaDrive uses the manual's recipe with Samba's own clients.
func TestSambaDrive(t *testing.T) {
	n := startNode(t, "--web", testkit.Addr(t))
	d := startDrive(t, n)

	d.takesWholeFiles()
	d.servesWindows()
	d.holdsBackBrokenCopies()
	d.holdsBackCopiesWithHoles()

	d.connect().do(`write(create("stopped"), "half")`)
	d.connect().do(`close(create("marker"))`)
	d.stop()
	n.holdsBack("stopped", smbEnded)

	n.stop()
	n.start()
	n.expect("marker", "")
}

func (d *drive) takesWholeFiles() {
	n := d.n
	files := map[string]string{}
	for i := range 400 {
		files[fmt.Sprint("whole", i)] = strings.Repeat("a line\n", 1+i)
	}
	files["whole0"] = strings.Repeat("large", 2<<20)
	saveFiles(n.t, d.dir, files)

	d.smbclient("cd " + watched + "; prompt; mput whole*")
	n.ok("function", "wait")
	if f := n.triggers()["publish"]; f.Done != 400 || f.Dead != 0 {
		n.t.Fatalf("of 400 whole files, %d are done and %d held back", f.Done, f.Dead)
	}
	for name, content := range files {
		n.expect(name, content)
	}
}

// servesWindows checks what the recipe's settings are for.
func (d *drive) servesWindows() {
	n := d.n
	const file = watched + "whole1"

	c := d.connect()
	c.do(`open_as_windows("whole2", 0x1200a9)`)          // to execute it
	c.do(`kept = open_as_windows("whole1", 0x10000000)`) // GENERIC_ALL
	if locks := d.run("smbstatus", "-L"); !regexp.MustCompile(` NONE .*whole1 `).MatchString(locks) {
		n.t.Errorf("the client may cache a file that a function can replace:\n%s", locks)
	}
	c.kill()

	n.ok("snapshot", "add", "2020-02-03_04.05.06")
	n.write(file, "newer")
	info := d.smbclient("put whole2 " + file + ":Zone.Identifier; allinfo " + file)
	const version = "@GMT-2020.02.03-04.05.06"
	if !strings.Contains(info, "[:Zone.Identifier:$DATA], 21 bytes") || !strings.Contains(info, version) {
		n.t.Errorf("the file lacks its stream or its previous version:\n%s", info)
	}

	d.smbclient("get " + version + "/" + file + " previous")
	d.run("cmp", "previous", "whole1")
}

func (d *drive) holdsBackBrokenCopies() {
	n := d.n
	c := d.connect()
	c.do(`write(resize(create("quarter"), 16), "1234")`)
	c.do(`create("nothing")`)
	c.do(`resize(create("whole3"), 16)`)
	c.do(`reopen("whole4"); close(write(create("closed"), "all"))`)
	c.do(`close(create("reopened")); reopen("reopened")`)
	c.kill()

	for _, name := range []string{"quarter", "nothing", "reopened"} {
		n.holdsBack(name, smbEnded)
	}
	n.awaitUnfinished(watched+"whole3", smbEnded)
	n.expect("closed", "all")

	d.smbclient("put whole1 " + watched + "quarter")
	n.expect("quarter", "a line\na line\n")
	if reason := n.unfinishedReason(watched + "whole4"); reason != "" {
		n.t.Errorf("a file that was only opened is unfinished: %s", reason)
	}
}

// holdsBackCopiesWithHoles has a client that stays connected, and closes its files in good order.
func (d *drive) holdsBackCopiesWithHoles() {
	n := d.n
	n.script("umask 0; truncate -s 16 mnt/%simage", watched)
	n.expect("image", strings.Repeat("\x00", 16))

	c := d.connect()
	c.do(`close(write(resize(create("part"), 16), "1234"))`)
	c.do(`close(resize(create("twice"), 16)); close(write(reopen("twice"), "1234"))`)
	c.do(`close(write(resize(resize(reopen("whole5"), 0), 16), "1234"))`)
	c.do(`close(resize(create("filled"), 4)); close(write(reopen("filled"), "1234"))`)
	c.do(`close(write(resize(create("zeros"), 1 << 20), "\0" * (1 << 20)))`)
	c.do(`close(write(reopen("image"), "1234"))`)

	n.holdsBack("part", smbHole)
	n.holdsBack("twice", smbHole)
	n.awaitUnfinished(watched+"whole5", smbHole)
	n.expect("filled", "1234")
	n.expect("zeros", strings.Repeat("\x00", 1<<20))
	n.expect("image", "1234"+strings.Repeat("\x00", 12))
	c.kill()
}

// TestSambaPlaceholders copies as Finder does, which first creates all names, while the node is
// killed and restarted.
func TestSambaPlaceholders(t *testing.T) {
	k := newNode(t, "--web", testkit.Addr(t)).keep()
	d := startDrive(t, k.testNode)

	c := d.connect()
	c.do(`close(write(create("replaced"), "old"))`)
	k.expect("replaced", "old")
	c.do(`copying = create("long"); [close(create(name)) for name in ("new", "replaced", "marker")]`)
	c.do(`close(reopen("new"))`)
	k.restart(syscall.SIGKILL)

	// A file that is merely open would count for two seconds.
	if _, why, code := k.run("function", "wait", "--timeout", "3s"); code != 1 {
		t.Errorf("function wait ignores the empty files, and exits with %d: %s", code, why)
	}

	c.do(`close(write(reopen("new"), "content")); close(write(reopen("replaced"), "content"))`)
	k.expect("new", "content")
	k.expect("replaced", "content")
	if _, err := os.Stat(k.path("marker")); !os.IsNotExist(err) {
		t.Errorf("an empty file has arrived while its client was writing: %v", err)
	}

	// Its content may have been still to come. The marker of another client arrives.
	c.kill()
	k.holdsBack("long", smbEnded)
	k.holdsBack("marker", smbEnded)
	d.connect().do(`close(create("marker"))`)
	k.expect("marker", "")

	k.awaitFunctions(true)
	if f := k.triggers()["publish"]; f.Done != 4 {
		t.Errorf("%d calls are done, want one for each content and one for the marker", f.Done)
	}
}

// lateWriter plays an smbd whose last write reaches the mount after its close. A mapping makes that
// order certain.
const lateWriter = `
import ctypes, mmap, os, socket, sys
with open("/proc/self/comm", "w") as name:
    name.write("smbd[127.0.0.1]")
libc = ctypes.CDLL(None)
libc.mmap.restype = ctypes.c_void_p

connection = socket.socket()
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 16)
page = libc.mmap(None, ctypes.c_size_t(16), mmap.PROT_WRITE, mmap.MAP_SHARED, file, ctypes.c_long(0))
connection.close()
os.close(file)
ctypes.memmove(page, b"late", 4)
`

func TestSambaWriteAfterClose(t *testing.T) {
	n := startNode(t)
	n.deployPublish()

	produce(t, "", "python3", "-c", lateWriter, n.path(watched, "late"))
	n.awaitFunctions(true)
	if _, err := os.Stat(n.path("late")); err == nil {
		t.Fatal("the late write has made the file whole")
	}
	n.holdsBack("late", smbEnded)
}

// sparseWriter plays an smbd that has received a quarter of a file. Then it runs a statement.
const sparseWriter = `
import os, signal, socket, sys
with open("/proc/self/comm", "w") as name:
    name.write("smbd")

connection = socket.socket()
file = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 16)
os.write(file, b"1234")
exec(sys.argv[2])
`

// TestSambaReasonNamesTheCause ends copies in ways that have several symptoms. Each file has a
// hole, and a killed smbd has no connection either.
func TestSambaReasonNamesTheCause(t *testing.T) {
	n := startNode(t)
	n.deployPublish()

	for _, tt := range []struct{ name, end, reason string }{
		{"closed", "os.close(file)", smbHole},
		{"disconnected", "connection.close(); os.close(file)", smbEnded},
		{"killed", "os.kill(os.getpid(), signal.SIGKILL)", `"smbd" was ended by SIGKILL`},
	} {
		out, err := exec.Command("python3", "-c", sparseWriter, n.path(watched, tt.name), tt.end).CombinedOutput()
		if isKilled := tt.name == "killed"; len(out) > 0 || (err != nil) != isKilled {
			t.Fatalf("the writer of %s: %v\n%s", tt.name, err, out)
		}
		n.holdsBack(tt.name, tt.reason)
	}
}
