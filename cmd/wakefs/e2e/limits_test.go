//go:build limits

package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// A sizeLimit is a limit that docs/reference/LIMITS.md states.
type sizeLimit struct {
	name string
	max  int
	// slack is how far from max the tries stay, if the limit counts an encoding of what they give.
	slack int
	// try uses a size. It returns the refusal, and fails the test if a success has a wrong result.
	try     func(n *testNode, size int) error
	refusal string // a part of its text
	flags   []string
	memory  int // bytes that the node may take, if that is more than smallNodeMemory
}

const (
	// smallNodeMemory is the most that a node with --memory 128MiB may have resident, in bytes.
	smallNodeMemory = 256 << 20
	// limitHangs is when a try counts as hanging.
	limitHangs = 20 * time.Minute
)

// tryLimits tries each limit just beyond its value and at it, on a node with the least memory.
func tryLimits(t *testing.T, limits ...sizeLimit) {
	for _, l := range limits {
		t.Run(l.name, func(t *testing.T) {
			n := startNode(t, append(l.flags, "--memory", "128MiB", "--web", testkit.Addr(t), "--s3", testkit.Addr(t))...)
			process := n.cmd.Process
			defer time.AfterFunc(limitHangs, func() {
				t.Errorf("it hangs; ending the node: %v", process.Signal(unix.SIGQUIT))
			}).Stop()

			began := time.Now()
			err := l.try(n, l.max+l.slack+1)
			if err == nil || !strings.Contains(err.Error(), l.refusal) {
				t.Errorf("beyond the limit: %.600v, want %q", err, l.refusal)
			}
			t.Logf("refused after %v: %.200v", time.Since(began).Round(time.Millisecond), err)

			if err := l.try(n, l.max-l.slack); err != nil {
				t.Errorf("at the limit: %.600v", err)
			}
			n.checkUnharmed(cmp.Or(l.memory, smallNodeMemory))
		})
	}
}

// checkUnharmed checks that a node takes files, has never had more than memory bytes, and stops.
func (n *testNode) checkUnharmed(memory int) {
	content := randomText(1, 5<<20)
	n.write("afterwards", content)
	n.expect("afterwards", content)

	peak, err := strconv.Atoi(n.script(`awk '/^VmHWM/ {print $2}' /proc/%d/status`, n.cmd.Process.Pid))
	succeed(n.t, err)
	n.t.Logf("the node has taken %d MiB", peak>>10)
	if peak<<10 > memory {
		n.t.Errorf("that is more than %d MiB", memory>>20)
	}
	n.stop()
}

// attempt runs a command against the node, and returns its output as an error if it fails.
func (n *testNode) attempt(args ...string) error {
	if out, err := exec.Command(n.bin, append(args, "--data", n.data)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func letters(size int) string { return strings.Repeat("x", size) }

// repeated joins the results of a format for the numbers below count.
func repeated(count int, format string) string {
	var all strings.Builder
	for i := range count {
		fmt.Fprintf(&all, format, i)
	}
	return all.String()
}

// setAttributes gives a new file attributes whose names and values have these lengths.
func (n *testNode) setAttributes(count, name, value int) error {
	file := fmt.Sprint(count, name, value)
	n.write(file, "")
	want := []byte(randomText(2, value))
	for i := range count {
		key := fmt.Sprintf("user.%0*d", name-len("user."), i)
		if err := unix.Setxattr(n.path(file), key, want, 0); err != nil {
			return err
		}

		got := make([]byte, value)
		if _, err := unix.Getxattr(n.path(file), key, got); err != nil || string(got) != string(want) {
			n.t.Fatalf("%s has another value: %v", key, err)
		}
	}

	listed, err := unix.Listxattr(n.path(file), make([]byte, 64<<10))
	if err != nil || listed != count*(name+1) {
		n.t.Fatalf("the names have %d bytes: %v", listed, err)
	}
	return os.Remove(n.path(file))
}

func TestLimitsOfFiles(t *testing.T) {
	tryLimits(t, []sizeLimit{
		{name: "name", max: 255, refusal: "too long", try: func(n *testNode, size int) error {
			return os.WriteFile(n.path(letters(size)), nil, 0o644)
		}},
		{name: "target of a link", max: 4095, refusal: "too long", try: func(n *testNode, size int) error {
			if err := os.Symlink(letters(size), n.path("link")); err != nil {
				return err
			}
			n.prints("readlink link", letters(size)+"\n")
			return nil
		}},
		{name: "links in a path", max: 40, refusal: "too many levels", try: func(n *testNode, size int) error {
			n.script("ln -sfn . mnt/l")
			_, err := os.Stat(n.path(strings.Repeat("l/", size)))
			return err
		}},
		{name: "last bytes of the largest file", max: 2, refusal: "too large", try: func(n *testNode, size int) error {
			n.script("truncate -s %d mnt/f", 1<<63-3)
			f, err := os.OpenFile(n.path("f"), os.O_WRONLY|os.O_APPEND, 0)
			succeed(n.t, err)
			for range size {
				_, err = unix.Pwrite(int(f.Fd()), []byte("x"), 0) // O_APPEND ignores the offset
			}
			succeed(n.t, f.Close())
			n.prints("stat -c %s f", fmt.Sprintln(1<<63-1))
			return err
		}},
		{name: "value of an attribute", max: 64 << 10, refusal: "too long", try: func(n *testNode, size int) error {
			return n.setAttributes(1, 10, size)
		}},
		{name: "name of an attribute", max: 255, refusal: "out of range", try: func(n *testNode, size int) error {
			return n.setAttributes(1, size, 1)
		}},
		{name: "attributes of the largest size", max: 1024, refusal: "no space", try: func(n *testNode, size int) error {
			return n.setAttributes(size, 10, 64<<10)
		}},
		{name: "attributes with the longest name", max: 256, refusal: "no space", try: func(n *testNode, size int) error {
			return n.setAttributes(size, 255, 1)
		}},
	}...)
}

func TestLimitsOfSettings(t *testing.T) {
	addSecret := func(n *testNode, name, value string) error {
		saveFiles(n.t, n.dir, map[string]string{"secret": value})
		return n.attempt("secret", "add", name, "--file", n.dir+"/secret")
	}
	tryLimits(t, []sizeLimit{
		{name: "disks", max: 64, refusal: "64", try: func(n *testNode, size int) error {
			other := newNode(n.t, "--memory", "128MiB", "--disks", fmt.Sprint(size))
			other.launch()
			n.eventually("the node is ready, or has ended", func() error {
				if len(other.ended) == 0 && !other.log.hasLine("ready") {
					return errors.New("not yet")
				}
				return nil
			})
			if len(other.ended) > 0 {
				return errors.New(other.log.String())
			}
			other.checkUnharmed(smallNodeMemory)
			return nil
		}},
		{name: "value of a secret", max: 32 << 10, refusal: "32", try: func(n *testNode, size int) error {
			return addSecret(n, "s", letters(size))
		}},
		{name: "name of a secret", max: 64, refusal: "64", try: func(n *testNode, size int) error {
			return addSecret(n, letters(size), letters(8))
		}},
		{name: "name of a user", max: 64, refusal: "64", try: func(n *testNode, size int) error {
			return n.attempt("user", "add", letters(size))
		}},
		{name: "groups of a user", max: 64, refusal: "64", try: func(n *testNode, size int) error {
			return n.attempt(strings.Fields("user add ada" + repeated(size, " --group g%d"))...)
		}},
		{name: "users", max: 1000, refusal: "1000", try: addUpTo(func(n *testNode, name string) error {
			return n.attempt("user", "add", name, "--no-password")
		})},
		{name: "access keys", max: 1000, refusal: "1000", try: addUpTo(func(n *testNode, name string) error {
			return n.attempt("s3", "key", "add", name, "--all-buckets")
		})},
		{name: "upload links", max: 500, refusal: "500", try: addUpTo(func(n *testNode, name string) error {
			return n.attempt("link", "add", "/"+name)
		})},
	}...)
}

// addUpTo returns a try that adds things until there are so many.
func addUpTo(add func(n *testNode, name string) error) func(*testNode, int) error {
	added := 0
	return func(n *testNode, size int) error {
		for ; added < size; added++ {
			if err := add(n, fmt.Sprint("n", added)); err != nil {
				return err
			}
		}
		return nil
	}
}
