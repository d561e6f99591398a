//wake:compiled
//wake:on arrive /**
package probe

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Word is what a call writes.
//
//wake:param
var Word = "built"

// escaped lists what the function could do before the worker's code has served a call.
var escaped = tryToEscape()

func errorOf[T any](_ T, err error) error { return err }

func call(nr uintptr, args ...uintptr) error {
	args = append(args, 0, 0, 0, 0, 0, 0)
	if _, _, errno := syscall.RawSyscall6(nr, args[0], args[1], args[2], args[3], args[4], args[5]); errno != 0 {
		return errno
	}
	return nil
}

func tryToEscape() (succeeded []string) {
	const all = syscall.PROT_READ | syscall.PROT_WRITE
	for name, err := range map[string]error{
		"open":           errorOf(os.ReadFile("/etc/passwd")),
		"list":           errorOf(os.ReadDir("/")),
		"create":         os.WriteFile("/tmp/escaped", nil, 0o644),
		"make a folder":  os.Mkdir("/escaped", 0o755),
		"socket":         errorOf(syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)),
		"listen":         errorOf(net.Listen("tcp", "127.0.0.1:0")),
		"start":          exec.Command("/bin/true").Run(),
		"signal":         syscall.Kill(os.Getpid(), 0),
		"continue":       syscall.Tgkill(os.Getpid(), syscall.Gettid(), syscall.SIGCONT),
		"shared memory":  errorOf(syscall.Mmap(-1, 0, 4096, all, syscall.MAP_ANON|syscall.MAP_SHARED)),
		"raise a limit":  syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: 1 << 50, Max: 1 << 50}),
		"chroot":         syscall.Chroot("/"),
		"unshare":        syscall.Unshare(syscall.CLONE_FILES),
		"setuid":         call(syscall.SYS_SETUID, 0),
		"ptrace":         call(syscall.SYS_PTRACE, syscall.PTRACE_TRACEME),
		"outlive":        call(syscall.SYS_PRCTL, syscall.PR_SET_PDEATHSIG, 0),
		"open the root":  errorOf(os.Open("/")),
		"open above it":  errorOf(os.Open("/dev/../../etc/passwd")),
		"other device":   errorOf(os.Open("/dev/zero")),
		"write a device": errorOf(os.OpenFile("/dev/urandom", os.O_WRONLY, 0)),
		"new code":       errorOf(syscall.Mmap(-1, 0, 4096, syscall.PROT_EXEC, syscall.MAP_ANON|syscall.MAP_PRIVATE)),
		"dup":            errorOf(syscall.Dup(1)),
	} {
		if err == nil {
			succeeded = append(succeeded, name)
		}
	}
	return succeeded
}

func init() { fmt.Println("initialized") }

// descriptor2 is where the libraries in a build of wakefs 0.6.0 log.
var descriptor2 = os.NewFile(2, "stderr")

func seed() (b [16]byte) {
	f, err := os.Open("/dev/urandom")
	if err == nil {
		defer f.Close()
		_, err = f.Read(b[:])
	}
	if err != nil {
		panic(err)
	}
	return b
}

// Handle does what the file's name says.
func Handle(c *wake.Context, e wake.Event) error {
	switch e.Name {
	case "write":
		c.Log("escaped:", escaped)
		fmt.Fprintln(os.Stderr, "to stderr")
		return c.WriteFile("/out", []byte(Word))
	case "spin":
		for {
		}
	case "allocate":
		var all [][]byte
		for {
			all = append(all, fmt.Appendf(nil, "%1000000d", len(all)))
		}
	case "map":
		for {
			pages, err := syscall.Mmap(-1, 0, 1<<20, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
			for i := range pages {
				pages[i] = 1
			}
			if err != nil {
				time.Sleep(time.Hour)
			}
		}
	case "panic":
		var none map[string]int
		none["a"] = 1
	case "nil":
		var none *int
		done := make(chan int)
		go func() { done <- *none }()
		<-done
	case "open":
		return errorOf(os.Open("/in/a"))
	case "surroundings":
		dir, err := os.Getwd()
		c.Log("in", dir, err)
		c.Log("random:", seed() != seed())
	case "log":
		for range 10_000 { // more than a pipe holds
			fmt.Fprintln(descriptor2, "to descriptor 2")
		}
	case "exit":
		os.Exit(0)
	case "timer":
		time.AfterFunc(time.Hour, runtime.Gosched)
	case "socket":
		return errorOf(net.Listen("tcp", "127.0.0.1:0"))
	}
	return nil
}
