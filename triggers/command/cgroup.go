package command

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Sampling /proc stops accidents, but a program can evade it: children that nobody waits for leave
// no CPU time behind, and memory can hide in the kernel. So where a cgroup v2 is delegated to the
// node, each sandbox gets a cgroup of its own below it.

// A Cgroup is the directory of a cgroup v2. The empty Cgroup stands for none.
type Cgroup string

// The cgroups that the node creates in the delegated one.
const (
	nodeCgroup     = "node"
	sandboxCgroups = "program-*"
)

// sandboxControllers are the controllers that the node passes on, if it has them.
var sandboxControllers = []string{"memory", "pids"}

// AdoptCgroup returns the cgroup of this process if it is marked as delegated, as systemd does for
// a unit with Delegate=yes. It moves the process into a child cgroup, because only a cgroup without
// processes can pass controllers on. It must be called before the process starts others.
func AdoptCgroup() (Cgroup, error) {
	own, err := ownCgroup()
	if err != nil {
		return "", err
	}
	if filepath.Base(string(own)) == nodeCgroup && !own.delegated() { // see adopt
		own = Cgroup(filepath.Dir(string(own)))
	}
	if !own.delegated() {
		return "", errors.New("none is delegated")
	}
	return own, own.adopt()
}

func ownCgroup() (Cgroup, error) {
	list, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	mounts, err := procfs.GetMounts()
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(list)) {
		at, v2 := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for _, m := range mounts {
			if rel, err := filepath.Rel(m.Root, at); v2 && m.FSType == "cgroup2" && err == nil && filepath.IsLocal(rel) {
				return Cgroup(filepath.Join(m.MountPoint, rel)), nil
			}
		}
	}
	return "", errors.New("version 2 is not mounted")
}

func (g Cgroup) delegated() bool {
	return slices.ContainsFunc([]string{"user.delegate", "trusted.delegate"}, func(name string) bool {
		value := make([]byte, 8)
		n, err := unix.Getxattr(string(g), name, value)
		return err == nil && string(value[:n]) == "1"
	})
}

func (g Cgroup) adopt() error {
	leaf := Cgroup(filepath.Join(string(g), nodeCgroup))
	if err := os.Mkdir(string(leaf), 0o755); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	if err := leaf.set("cgroup.procs", os.Getpid()); err != nil {
		return err
	}
	// A keeper that has started the node must make way too. It starts the next one from the leaf.
	if parent := os.Getppid(); slices.Contains(strings.Fields(string(g.get("cgroup.procs"))), strconv.Itoa(parent)) {
		if err := leaf.set("cgroup.procs", parent); err != nil {
			return err
		}
	}
	for _, controller := range sandboxControllers {
		_ = g.set("cgroup.subtree_control", "+"+controller) // controllers tells which there are
	}
	left, _ := filepath.Glob(filepath.Join(string(g), sandboxCgroups)) // by a node that was killed
	for _, dir := range left {
		_ = os.Remove(dir) // fails for one that is in use
	}
	return nil
}

// Release undoes AdoptCgroup, when all sandboxes have ended. While a cgroup passes controllers on,
// no process can enter it, so the next start would fail unless the cgroup is made anew.
func (g Cgroup) Release() error {
	for _, controller := range sandboxControllers {
		_ = g.set("cgroup.subtree_control", "-"+controller) // fails if there is no such controller
	}
	leaf := Cgroup(filepath.Join(string(g), nodeCgroup))
	if err := g.set("cgroup.procs", os.Getpid()); err != nil {
		return fmt.Errorf("returning to the cgroup %s: %w", g, err)
	}
	_ = os.Remove(string(leaf)) // a helper that has not exited yet keeps it, which does no harm
	return nil
}

// controllers lists what the cgroups below g account for or limit.
func (g Cgroup) controllers() []string {
	list := []string{"cpu"} // cpu.stat needs no controller
	enabled := strings.Fields(string(g.get("cgroup.subtree_control")))
	for _, name := range sandboxControllers {
		if slices.Contains(enabled, name) {
			list = append(list, name)
		}
	}
	return list
}

// initMemory is what the init process and the kernel's structures add to a sandbox's memory, in
// bytes.
const initMemory = 16 << 20

// child creates the cgroup of a sandbox.
func (g Cgroup) child(memory int64, tasks uint64) (Cgroup, error) {
	dir, err := os.MkdirTemp(string(g), sandboxCgroups)
	if err != nil {
		return "", err
	}
	child := Cgroup(dir)
	for name, value := range map[string]any{
		"memory.max": memory + initMemory, "memory.swap.max": 0, "memory.oom.group": 1, "pids.max": tasks,
	} {
		// A file is missing if its controller is.
		if err := child.set(name, value); err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return child, nil
}

// limitMemory changes the limit of a sandbox's cgroup, if that has the controller.
func (g Cgroup) limitMemory(memory int64) error {
	if err := g.set("memory.max", memory+initMemory); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

func (g Cgroup) set(name string, value any) error {
	f, err := os.OpenFile(filepath.Join(string(g), name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprint(f, value)
	return errors.Join(err, f.Close())
}

// get returns the content of one of the cgroup's files, or nothing if it has no such file.
func (g Cgroup) get(name string) []byte {
	b, _ := os.ReadFile(filepath.Join(string(g), name))
	return b
}

func (g Cgroup) cpu() time.Duration {
	return time.Duration(field(g.get("cpu.stat"), "usage_usec")) * time.Microsecond
}

// outOfMemory reports whether the cgroup has reached memory.max with nothing left to reclaim.
func (g Cgroup) outOfMemory() bool { return field(g.get("memory.events"), "oom") > 0 }

// field returns the number after name in a text with lines of the form "name number …", or 0.
func field(text []byte, name string) int64 {
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, name) {
			continue
		}
		if words := strings.Fields(line); len(words) > 1 && words[0] == name {
			n, _ := strconv.ParseInt(words[1], 10, 64) // the kernel wrote it
			return n
		}
	}
	return 0
}
