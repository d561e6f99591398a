package command

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/testkit/imagetest"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A containerWorld is a world with an image, which has the test binary as self.
type containerWorld struct {
	*world
	images  *image.Cache
	digest  string
	scratch string // the folder for it, if this kernel needs that
}

func newContainerWorld(t *testing.T) *containerWorld {
	c := &containerWorld{world: newWorld(t, nil), images: image.NewCache(t.TempDir(), ImageOwner())}
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}

	files := imagetest.Files{
		"/etc/passwd": {Text: "root:x:0:0::/:/bin/sh\napp:x:1000:1000::/home/app:/bin/sh\n"},
		"/etc/group":  {Text: "app:x:1000:\nvideo:x:44:app\n"},
		"/home/app/":  {Owner: 1000},
		"/tmp/":       {Mode: 0o1777},
		"/bin/self":   {Text: string(self), Mode: 0o755},
		"/bin/enter":  {Text: "#!/bin/sh\n[ $(id -u) != 0 ] || exec setpriv --reuid app --regid app --init-groups enter\nid -u\n"},
	}
	files.AddPrograms(t, strings.Fields("sh cat chmod chown grep id ln ls mkdir mkfifo mv rm rmdir setpriv sleep stat tac tail tee timeout")...)
	archive := imagetest.Docker(t, imagetest.Config{Volumes: []string{"/cache"}}, files)
	c.digest = fmt.Sprintf("%x", sha256.Sum256(archive))
	if err := c.images.Add(t.Context(), image.Key{Owner: c.call.Owner, Digest: c.digest}, "", bytes.NewReader(archive)); err != nil {
		t.Fatal(err)
	}

	if unix.Fsetxattr(memoryFile(t), "user.probe", nil, 0) != nil { // as before Linux 6.6
		c.scratch = t.TempDir()
		if unix.Setxattr(c.scratch, "user.probe", nil, 0) != nil {
			t.Skip("needs Linux 6.6, or a TMPDIR with extended attributes")
		}
	}
	return c
}

func memoryFile(t *testing.T) int {
	fd, err := unix.MemfdCreate("probe", unix.MFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	return fd
}

// part runs a subtest with files of its own.
func (c *containerWorld) part(name string, test func(t *testing.T, c *containerWorld)) {
	c.t.Run(name, func(t *testing.T) {
		t.Parallel()
		test(t, c.withOwnFiles(t))
	})
}

func (c *containerWorld) withOwnFiles(t *testing.T) *containerWorld {
	own := *c
	own.world = newWorld(t, map[string]string{"/in/a": "input\n", "/out/old": "old\n"})
	own.launcher.Images, own.launcher.Policy.Scratch, own.launcher.Policy.Loopback = c.images, c.scratch, true
	own.launcher.Policy.Files = true
	return &own
}

// in returns a command in the image, which has /in and /out.
func (c *containerWorld) in(spec Spec) Spec {
	spec.Image, spec.Terminal, spec.Dir = c.digest, &wake.Terminal{}, "/out"
	spec.Paths, spec.From, spec.Results = []string{"/in", "/out"}, []string{"/in/a"}, "/out"
	if c.scratch != "" {
		spec.Scratch = 1 << 30
	}
	return spec
}

func (c *containerWorld) prints(spec Spec, want string) {
	c.t.Helper()
	if got := c.ok(c.in(spec)); got != want {
		c.t.Errorf("%q prints %q, want %q", spec.Args, got, want)
	}
}

func (c *containerWorld) failsWith(spec Spec, want string) {
	c.t.Helper()
	if out, exit, err := c.run(c.in(spec)); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("%q: %+v, %v, want %q\n%s", spec.Args, exit, err, want, out)
	}
}

func as(user string, spec Spec) Spec {
	spec.User = user
	return spec
}

func TestContainer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newContainerWorld(t)
	c.part("has Docker's defaults", testDefaults)
	c.part("cannot reach the machine", testConfinement)
	c.part("has users", testUsers)
	c.part("ends with its command", testEnd)
	c.part("judges a volume at the end", testTransients)
	c.part("counts memory without a name", testUnnamedMemory)
}

func testDefaults(t *testing.T, c *containerWorld) {
	c.prints(act("defaults"), "")
	c.prints(as("app", act("defaults")), "")
	c.prints(shell(`ulimit -n 4096; ls -d /cache /sys/class/net/*; ln -s null /dev/log`), "/cache\n/sys/class/net/lo\n")
	c.prints(shell(`echo one; x=$(echo two >/proc/1/fd/1); echo three >/dev/stderr; echo "[$x]"`), "one\ntwo\nthree\n[]\n")
	c.prints(shell(`mkdir /tmp/d; echo text >/tmp/d/f; chmod 0 /tmp/d/f /tmp/d; cat /tmp/d/f; rm -r /tmp/d`), "text\n")
}

// testConfinement tries files, sockets and a process that it has made itself.
func testConfinement(t *testing.T, c *containerWorld) {
	dir := t.TempDir()
	outside := dir + "/outside"
	if err := errors.Join(os.WriteFile(outside, nil, 0o666), os.Chmod(dir, 0o777)); err != nil {
		t.Fatal(err)
	}
	attempts := [][]string{{"read", encode(outside)}, {"write", encode(outside)}, {"leave", encode(outside)}}
	for _, at := range [][2]string{{"unix", dir + "/s"}, {"unix", fmt.Sprint("@wakefs-container-", os.Getpid())}, {"tcp", "127.0.0.1:0"}} {
		l, err := net.Listen(at[0], at[1])
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		attempts = append(attempts, []string{"dial", at[0], encode(l.Addr().String())})
	}
	segment, err := unix.SysvShmGet(os.Getpid(), 4096, unix.IPC_CREAT|unix.IPC_EXCL|0o666)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.SysvShmCtl(segment, unix.IPC_RMID, nil)
	attempts = append(attempts, []string{"segment", fmt.Sprint(os.Getpid())})

	for _, args := range attempts {
		if args[0] != "leave" { // it would change this process's root
			if err := actions[args[0]](args[1:]); err != nil {
				t.Errorf("%q does not work outside the container either: %v", args, err)
			}
		}
		c.refused(c.in(act(args...)))
	}

	c.refused(c.in(act("namespace")))
	c.refused(c.in(act("read", encode("/proc/1/root"+outside))))
	c.refused(c.in(act("read", encode("/proc/1/environ"))))
	c.refused(c.in(shell(`cat /proc/1/task/*/fd/*`)))
	c.refused(c.in(shell(`echo 0 >/proc/self/oom_score_adj`)))
	c.prints(act("guards"), "")

	const docker, none = "00000000a80425fb", "0000000000000000"
	status := shell(`grep -E '^(Cap...|NoNewPrivs|Seccomp):' /proc/self/status | while read k v; do printf '%s ' $v; done; ls /proc/self/fd`)
	for user, held := range map[string]string{"root": docker, "app": none} {
		c.prints(as(user, status), strings.Join([]string{none, held, held, docker, none, "1 2 0\n1\n2\n3\n"}, " "))
	}
}

func testUsers(t *testing.T, c *containerWorld) {
	c.prints(as("app", shell("enter")), "1000\n")
	// Neither is a loop: the programs do not start each other.
	c.prints(shell(`for i in 1 2 3 4 5 6 7 8 9 10 11 12; do setpriv --reuid app sleep 0; done`), "")
	c.failsWith(as("absent", shell("true")), `names "absent"`)
	if ImageOwner() != image.FirstID {
		c.failsWith(shell("enter"), "--user")
		return
	}

	c.prints(shell("enter"), "1000\n")
	c.prints(as("app", shell(`id -G; echo >~/own; ! (echo >/etc/theirs) 2>/dev/null`)), "1000 44\n")
	c.prints(shell(`echo >f; chown 7:8 f; setpriv --reuid app sh -c 'echo >g; mkdir d'; stat -c %u:%g f g d`), "7:8\n1000:0\n1000:0\n")
	c.prints(as("app", shell(`echo >own; ! chown 0 own 2>/dev/null; stat -c %u own`)), "1000\n")
	input, _ := c.Host.Stat("/in/a", false)
	for _, result := range []string{"/out/f", "/out/g", "/out/d"} {
		if a, err := c.Host.Stat(result, false); err != nil || a.UID != input.UID || a.GID != input.GID {
			t.Errorf("%s: %+v, %v; want the owner of its input", result, a, err)
		}
	}

	// Each user stays below its own limit.
	c.failsWith(act("crowd", fmt.Sprint(maxTasks()/2)), "users together")
}

func testTransients(t *testing.T, c *containerWorld) {
	c.prints(shell(`ln -s /in/a l; mkdir d; ln -s ../l d/up; cat d/up; ! rmdir d 2>/dev/null
		mv d e; ls e; rm -r e; mv l old; cat old; ln -sf /etc/group old; echo new >n; mv n old
		mkfifo pipe; echo piped >pipe & cat pipe; self act bind socket; ls`), "input\nup\ninput\npiped\nold\npipe\nsocket\n")
	if left, err := c.Host.ReadDir("/out", "", 10); err != nil || len(left) != 1 || c.Read("/out/old") != "new\n" {
		t.Errorf("the volume has %+v, %v", left, err)
	}

	c.failsWith(shell(`mkdir d; ln -s /in/a d/left`), `symbolic link "/out/d/left"`)
	if _, err := c.Host.Stat("/out/d/left", false); err == nil {
		t.Error("the link has reached wakefs")
	}
	c.refused(c.in(shell(`ln -s /in/a staged; exit 1`))) // the exit code is the error
}

func testUnnamedMemory(t *testing.T, c *containerWorld) {
	for _, kind := range []string{"memfd", "segment"} {
		spec := c.in(act("hoard", kind))
		p, err := c.launcher.Start(&spec, c.call)
		if err != nil {
			t.Fatal(err)
		}

		e := p.Next(time.Hour)
		for string(e.Data) == "held\n" && p.Usage().Memory < hoardSize {
			time.Sleep(minSampleInterval) // the program waits, so the test's timeout ends this
		}
		p.Kill()
		if _, err := p.Wait(); err != ErrKilled || string(e.Data) != "held\n" {
			t.Errorf("%s: %v: %s", kind, err, e.Data)
		}
	}
}

const hoardSize = 128 << 20

func init() {
	actions["defaults"], actions["guards"], actions["hoard"], actions["crowd"] = checkDefaults, checkGuards, hoard, crowd
	actions["bind"] = func(a []string) error { return second(net.Listen("unix", a[0])) }
	actions["segment"] = func(a []string) error {
		var key int
		_, err := fmt.Sscan(a[0], &key)
		_, missing := unix.SysvShmGet(key, 0, 0)
		return errors.Join(err, missing)
	}
	// leave takes the classic way out of a chroot, and then reads a file.
	actions["leave"] = func(a []string) error {
		if err := errors.Join(os.Chdir("/"), unix.Chroot("/tmp")); err != nil {
			return nil // which fails the test: the attempt must get this far
		}
		_, err := os.ReadFile(strings.Repeat("../", 20) + decode(a[0]))
		return err
	}
}

func second[T any](_ T, err error) error { return err }

func rawCall(number uintptr, args ...uintptr) error {
	args = append(args, 0, 0, 0)
	if _, _, errno := unix.Syscall(number, args[0], args[1], args[2]); errno != 0 {
		return errno
	}
	return nil
}

// checkDefaults is an action, which does what programs in images expect.
func checkDefaults([]string) (err error) {
	for what, failure := range map[string]error{
		"list the interfaces": second(net.Interfaces()),
		"listen on port 80":   second(net.Listen("tcp", "127.0.0.1:80")),
		"open a terminal":     second(os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)),
		"make a queue":        second(os.Create("/dev/mqueue/q")),
		"inotify":             second(unix.InotifyInit1(0)),
		"memfd":               second(unix.MemfdCreate("x", 0)),
		"System V memory":     second(unix.SysvShmGet(unix.IPC_PRIVATE, 4096, 0o600)),
		"pidfd":               second(unix.PidfdOpen(os.Getpid(), 0)),
		"personality":         rawCall(unix.SYS_PERSONALITY, 0xffffffff),
		"syncfs":              unix.Syncfs(1),
	} {
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", what, failure))
		}
	}
	return err
}

// checkGuards is an action for the container's root. It aims the calls that only a container may
// make at the init process and at the container's own mounts and network.
func checkGuards([]string) (err error) {
	runtime.LockOSThread()
	var word [8]byte
	local, remote := []unix.Iovec{{Base: &word[0], Len: 8}}, []unix.RemoteIovec{{Base: uintptr(unsafe.Pointer(&word)), Len: 8}}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	more := [2]unix.CapUserData{{Permitted: 1 << unix.CAP_SYS_PTRACE}}
	initFD, _ := unix.PidfdOpen(1, 0)
	control, _ := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	down, _ := unix.NewIfreq("lo")

	for what, c := range map[string][2]error{
		"trace the init process": {unix.PtraceSeize(1), unix.EPERM},
		"read its memory":        {second(unix.ProcessVMReadv(1, local, remote, 0)), unix.EPERM},
		"write its memory":       {second(unix.ProcessVMWritev(1, local, remote, 0)), unix.EPERM},
		"take its socket":        {second(unix.PidfdGetfd(initFD, 3, 0)), unix.ENOSYS},
		"gain a capability":      {unix.Capset(&header, &more[0]), unix.EPERM},
		"make a device":          {unix.Mknod("/tmp/null", unix.S_IFCHR|0o666, int(unix.Mkdev(1, 3))), unix.EPERM},
		"unmount a mask":         {unix.Unmount("/proc/cmdline", 0), unix.EPERM},
		"change the network":     {unix.IoctlIfreq(control, unix.SIOCSIFFLAGS, down), unix.EPERM},
		"a raw socket":           {second(unix.Socket(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_ICMP)), unix.EPROTONOSUPPORT},
		"packets":                {second(unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM, 0)), unix.EAFNOSUPPORT},
		"netfilter":              {second(unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_NETFILTER)), unix.EPROTONOSUPPORT},
		"no random addresses":    {rawCall(unix.SYS_PERSONALITY, 0x40000), unix.ENOSYS},
		"open by a handle":       {rawCall(unix.SYS_OPEN_BY_HANDLE_AT), unix.ENOSYS},
		"io_uring":               {rawCall(unix.SYS_IO_URING_SETUP), unix.ENOSYS},
	} {
		if c[0] != c[1] {
			err = errors.Join(err, fmt.Errorf("%s: got %v, want %v", what, c[0], c[1]))
		}
	}
	return err
}

// hoard is an action, which holds memory that it has not mapped.
func hoard(a []string) error {
	if a[0] == "memfd" {
		fd, err := unix.MemfdCreate("x", 0)
		if err := errors.Join(err, unix.Fallocate(fd, 0, 0, hoardSize)); err != nil {
			return err
		}
	}
	for i := 0; a[0] == "segment" && i < 16; i++ { // in pieces, or a sample could see it mapped
		id, _ := unix.SysvShmGet(unix.IPC_PRIVATE, hoardSize/16, 0o600)
		pages, err := unix.SysvShmAttach(id, 0, 0)
		if err != nil {
			return err
		}
		clear(pages)
		if err := unix.SysvShmDetach(pages); err != nil {
			return err
		}
	}

	fmt.Println("held")
	time.Sleep(time.Hour)
	return nil
}

// crowd is an action, which starts a number of processes for each of five users.
func crowd(a []string) error {
	for user := range 5 {
		const fill = `i=0; while [ $i -lt $1 ]; do sleep 1000 & i=$((i+1)); done`
		if err := exec.Command("setpriv", "--reuid", fmt.Sprint(1+user), "sh", "-c", fill, "sh", a[0]).Run(); err != nil {
			return err
		}
	}
	time.Sleep(time.Hour)
	return nil
}
