package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// These programs write to the file $0 after they have closed its only descriptor. They copy a line
// of their input, and exit with the code in the next one.
const (
	holdsWithoutDescriptor = `exec python3 -c '
import ctypes, os, struct, sys
c = ctypes.CDLL(None)
c.mmap.restype = ctypes.c_void_p
word = ctypes.c_long
def mapped(fd, size, offset=0): return c.mmap(None, word(size), 3, 1, fd, word(offset))
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
data = sys.stdin.buffer.readline()
`
	thenExits = `
os._exit(int(sys.stdin.readline()))' "$0"`

	writesMapping = holdsWithoutDescriptor + `
os.ftruncate(fd, len(data))
page = mapped(fd, len(data))
os.close(fd)
ctypes.memmove(page, data, len(data))
if data != b"dirty\n": c.msync(word(page), word(len(data)), 4)
print(flush=True)` + thenExits

	writesRing = holdsWithoutDescriptor + `
params = ctypes.create_string_buffer(120)
ring = c.syscall(425, 1, params)
tail, array = struct.unpack_from("44xI16xI", params)
queue, entry = mapped(ring, array + 4), mapped(ring, 64, 0x10000000)
assert c.syscall(427, ring, 2, ctypes.byref(ctypes.c_int(fd)), 1) == 0
os.close(fd)
buffer = ctypes.create_string_buffer(data)
ctypes.memmove(entry, struct.pack("BBHiQQI", 23, 1, 0, 0, 0, ctypes.addressof(buffer), len(data)), 28)
ctypes.c_uint.from_address(queue + tail).value = 1
assert c.syscall(426, ring, 1, 1, 1, None, word(0)) == 1
print(flush=True)` + thenExits
)

// runWriter runs one of those programs. Without an exit code, it is killed once it has written.
func (n *testNode) runWriter(name, script, content, exitCode string) {
	n.t.Helper()
	cmd := exec.CommandContext(n.t.Context(), "sh", "-c", script, n.path(watched+name))
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	n.must(err)
	output, err := cmd.StdoutPipe()
	n.must(err)
	n.must(cmd.Start())

	_, err = input.Write([]byte(content))
	n.must(err)
	_, err = output.Read(make([]byte, 1))
	n.must(err)

	if exitCode == "" {
		n.must(cmd.Process.Kill())
	} else {
		_, err = input.Write([]byte(exitCode + "\n"))
		n.must(err)
	}
	if err := cmd.Wait(); (err == nil) != (exitCode == "0") {
		n.t.Fatalf("the writer of %s has ended with %v", name, err)
	}
}

// skipWithoutExitStatus skips a test unless a pidfd says how its process has ended.
func skipWithoutExitStatus(t *testing.T) {
	pidfd := -1
	cmd := exec.Command("true")
	cmd.SysProcAttr = &unix.SysProcAttr{PidFD: &pidfd}
	succeed(t, cmd.Run())
	defer unix.Close(pidfd)

	if err := unix.IoctlPidfdInfo(pidfd, &unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}); err != nil {
		t.Skip("the exit status in a pidfd is not supported here: ", err)
	}
}

func TestWritersWithoutDescriptorsAreJudged(t *testing.T) {
	n := startNode(t)
	n.deployPublish()

	n.runWriter("dirty", writesMapping, "dirty\n", "")
	n.holdsBack("dirty", "was ended by SIGKILL")

	for name, script := range map[string]string{"mapping": writesMapping, "ring": writesRing} {
		t.Run(name, func(t *testing.T) {
			skipWithoutExitStatus(t)
			if _, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, 0, 0, 0); name == "ring" && errno != unix.EFAULT {
				t.Skip("io_uring is not supported here: ", errno)
			}

			n.runWriter(name+"-killed", script, "half\n", "")
			n.holdsBack(name+"-killed", "was ended by SIGKILL")

			n.runWriter(name+"-done", script, "whole\n", "0")
			n.expect(name+"-done", "whole\n")

			n.runWriter(name+"-failed", script, "half\n", "3")
			n.holdsBack(name+"-failed", "exited with code 3")
		})
	}
	n.stop()
}

// TestInterruptedScpIsHeld fetches from a script that stands for ssh and the other machine.
func TestInterruptedScpIsHeld(t *testing.T) {
	if _, err := exec.LookPath("scp"); err != nil {
		t.Skip("needs scp")
	}
	n := startNode(t)
	n.deployPublish()
	fetch := func(name, remote string) *exec.Cmd {
		line := fileWith(t, "#!/bin/sh\nhead -c 1 > /dev/null; echo C0644 5 file; head -c 1 > /dev/null\n"+remote)
		n.must(os.Chmod(line, 0o755))
		return exec.CommandContext(t.Context(), "scp", "-qO", "-S", line, "host:file", n.path(watched+name))
	}

	n.must(fetch("whole", `printf 'whole\0'; head -c 1 > /dev/null`).Run())
	n.expect("whole", "whole")

	if fetch("cut", "printf ha").Run() == nil {
		t.Fatal("scp has succeeded without its connection")
	}
	n.holdsBack("cut", `"scp" exited with code 1`)

	interrupted := fetch("interrupted", "printf ha; cat > /dev/null")
	n.must(interrupted.Start())
	n.expect(watched+"interrupted", "")
	n.must(interrupted.Process.Signal(unix.SIGTERM))
	if interrupted.Wait() == nil {
		t.Fatal("scp has survived")
	}
	n.holdsBack("interrupted", `"scp" exited with code 1`)
	n.stop()
}

func TestFailedWritersAreHeld(t *testing.T) {
	n := startNode(t)
	n.deployPublish()
	n.script(`seq 100000 | gzip > rows.gz; head -c 50000 rows.gz > cut.gz; echo half > source`)

	for _, tt := range []struct{ name, script, reason string }{
		{"gzip", `gzip -dc cut.gz > $0`, `"gzip" exited with code 1`},
		{"python", `python3 -c 'print("half"); raise OSError' > $0`, "exited with code 1"},
		{"script", `(set -e; cat source; false; cat source) > $0`, `"bash" exited with code 1`},
		{"append", `gzip -dc cut.gz >> $0`, `"gzip" exited with code 1`},
		{"script-append", `(set -e; cat source; false; cat source) >> $0`, `"bash" exited with code 1`},
		{"git", `git -C absent diff > $0`, `"git" exited with code 128`},
		{"xargs", `echo cut.gz | xargs gzip -dc > $0`, `"gzip" exited with code 1`},
		{"after-comparer", `(grep absent source; echo half; exit 1) > $0`, `"bash" exited with code 1`},
		{"absent", `./no-such-program > $0`, `"bash" exited with code 127`},
		{"comparer", `(grep half source; exit 2) > $0`, `"bash" exited with code 2`},
	} {
		writer := exec.CommandContext(t.Context(), "bash", "-c", tt.script, n.path(watched+tt.name))
		writer.Dir = n.dir
		if writer.Run() == nil {
			t.Fatalf("%s has succeeded", tt.script)
		}
		n.holdsBack(tt.name, tt.reason)
	}

	const advice = `"gzip" exited with code 1 before it closed the file; write it again`
	if files := n.ok("function", "files", "publish"); !strings.Contains(files, advice) {
		t.Errorf("the list does not say what happened and what to do:\n%s", files)
	}
	n.script(`echo whole | gzip | gzip -dc > %q`, n.path(watched+"gzip"))
	n.expect("gzip", "whole\n")
	n.stop()
}

// TestOrdinaryWritersAreNotHeld has programs write the file $f, each with its last line "whole".
func TestOrdinaryWritersAreNotHeld(t *testing.T) {
	n := startNode(t)
	n.deployPublish()
	n.script(`echo whole > source; tar cf source.tar source; gzip -k source`)

	writers := map[string]string{
		"cp":       `cp source $f`,
		"cp-a":     `cp -a source $f`,
		"mv":       `cp source moved; mv moved $f`,
		"install":  `install -m 644 source $f`,
		"cat":      `cat source > $f`,
		"append":   `cat source >> $f`,
		"dd":       `dd if=source of=$f conv=fsync status=none`,
		"tee":      `tee $f < source`,
		"sort":     `sort -o $f source`,
		"sed":      `sed -n "w $f" source`,
		"awk":      `awk -v f=$f '{ print > f }' source`,
		"tar":      `tar xOf source.tar > $f`,
		"gzip":     `gzip -dc source.gz > $f`,
		"curl":     `curl -sS -o $f file://$PWD/source`,
		"python":   `python3 -c 'import sys; open(sys.argv[1], "w").write("whole\n")' $f`,
		"mmap":     `printf 'whole\n0\n' | sh -c "$mapping" $f`,
		"group":    `{ printf wh; sh -c 'printf o; exit 1' || true; echo le; } > $f`,
		"thenkill": `sh -c 'echo whole > $0; kill -9 $$' $f || true`,
		"diff":     `diff --new-line-format=%L /dev/null source > $f || test $? = 1`,
		"wrapper":  `bash -c '(diff --new-line-format=%L /dev/null source; exit $?) > $0' $f || test $? = 1`,
		"grep":     `grep whole source > $f`,
		"closed":   `sh -c 'echo whole > $0; exit 1' $f || test $? = 1`,
		"log":      `sh -c 'echo whole; exit 1' >> $f 2>&1 || test $? = 1`,
		"job.log":  `sh -c 'echo whole; exit 1' >> $f || test $? = 1`,
		"own-log":  `python3 -c 'import os, sys; f = open(sys.argv[1], "ab", 0); f.write(b"whole\n"); os._exit(1)' $f || test $? = 1`,
		"xargs":    `echo source /dev/null | xargs -n 1 grep whole > $f || test $? = 123`,
		"loop":     `printf '%s\n' whole absent | while read w; do grep $w source; done > $f || test $? = 1`,
		"helper":   `bash -c '(echo whole; sh -c "exit 1"; exit 0) > $0' $f`,
	}
	n.must(os.WriteFile(n.dir+"/mapping", []byte(writesMapping), 0o644))
	for name, script := range writers {
		n.script(`f=%q; mapping=$(cat mapping); %s`, n.path(watched+name), script)
	}
	for name := range writers {
		n.expect(name, "whole\n")
	}

	for name, script := range map[string]string{
		"no-match":       `zgrep absent source.gz > $0`,
		"xargs-no-match": `echo source | xargs grep absent > $0`,
		"loop-no-match":  `echo absent | while read w; do grep $w source; done > $0`,
	} {
		n.script(`if bash -c '%s' %q; then exit 1; fi`, script, n.path(watched+name))
		n.expect(name, "")
	}
	n.script(`git diff --no-index /dev/null source > patch || git diff --no-index /dev/null source > %q || test $? = 1`,
		n.path(watched+"git"))
	patch, err := os.ReadFile(n.dir + "/patch")
	n.must(err)
	n.expect("git", string(patch))

	if dead := n.ok("function", "dead"); strings.Contains(dead, watched) {
		t.Errorf("files are held:\n%s", dead)
	}
	n.stop()
}
