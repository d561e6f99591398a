package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// job describes the tests that the host wants run.
type job struct {
	Package, Run string
	Kills        string // the value of WAKEFS_KILLS
	Disk         string // if set, the guest has a copy of this folder as WAKEFS_GUEST_DISK and TMPDIR
}

// Where the archive has it, and the source.
const (
	jobFile   = "job"
	sourceDir = "src"
)

// posixSuite is the package whose tests get a mount.
const posixSuite = "./mount/posixtest"

// The last line that the booted machine prints for the host.
const (
	verdictPrefix = "verdict: "
	passed        = "passed"
)

// readyWithin is how long the node may take to start on an emulated machine.
const readyWithin = 5 * time.Minute

// guest is the init process of the booted kernel, and runs the tests. The host stops the machine at
// the verdict.
func guest() {
	verdict := passed
	if err := runTests(); err != nil {
		verdict = err.Error()
	}
	fmt.Println(verdictPrefix + verdict)
	for {
		time.Sleep(time.Hour)
	}
}

// leaveRamdisk makes the root directory an ordinary mount, as on a machine with a disk. A sandbox
// cannot replace the initial ramdisk as its root.
func leaveRamdisk() error {
	if err := unix.Mount("/", "/mnt", "", unix.MS_BIND, ""); err != nil {
		return err
	}
	return errors.Join(unix.Chdir("/mnt"), unix.Mount(".", "/", "", unix.MS_MOVE, ""), unix.Chroot("."), unix.Chdir("/"))
}

func runTests() error {
	if err := leaveRamdisk(); err != nil {
		return fmt.Errorf("leave the ramdisk: %w", err)
	}
	for _, m := range []struct{ kind, dir, data string }{
		{"devtmpfs", "/dev", ""}, {"proc", "/proc", ""}, {"sysfs", "/sys", ""}, {"tmpfs", "/tmp", ""},
		{"tmpfs", "/data", "size=60%"}, {"cgroup2", "/sys/fs/cgroup", ""},
	} {
		if err := unix.Mount(m.kind, m.dir, m.kind, 0, m.data); err != nil {
			return fmt.Errorf("mount %s: %w", m.dir, err)
		}
	}
	// As systemd does, pass the controllers on to the cgroups that tests create.
	if err := os.WriteFile("/sys/fs/cgroup/cgroup.subtree_control", []byte("+memory +pids"), 0); err != nil {
		return err
	}
	if err := loadModules(); err != nil {
		return err
	}
	os.Setenv("PATH", "/usr/bin:/bin")
	os.Setenv("HOME", "/tmp")
	for _, args := range [][]string{{"--install", "-s", "/bin"}, {"ip", "link", "set", "lo", "up"}} {
		if out, err := exec.Command("/bin/busybox", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("busybox %s: %w: %s", args[0], err, out)
		}
	}
	text, err := os.ReadFile("/" + jobFile)
	if err != nil {
		return err
	}
	var j job
	if err := json.Unmarshal(text, &j); err != nil {
		return err
	}
	tests := exec.Command("/tests", "-test.v", "-test.run="+j.Run, "-test.timeout=2h")
	tests.Dir = filepath.Join("/", sourceDir, j.Package)
	tests.Env = append(os.Environ(), "WAKEFS_BIN=/wakefs", "WAKEFS_CGROUP_CONTROLLERS=1", "WAKEFS_KILLS="+j.Kills)
	if j.Disk != "" {
		if err := mountDisk("/data"); err != nil {
			return err
		}
		if err := moveToDisk("/data"); err != nil {
			return err
		}
		if err := unix.Chmod("/data", 0o1777); err != nil {
			return err
		}
		tests.Dir = "/"
		tests.Env = append(tests.Env, "WAKEFS_GUEST_DISK=/data", "TMPDIR=/data")
	}
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	run := func() error {
		if err := tests.Run(); err != nil {
			return fmt.Errorf("the tests: %w", err)
		}
		return nil
	}
	if filepath.Clean(j.Package) != filepath.Clean(posixSuite) {
		return run()
	}
	tests.Env = append(tests.Env, "WAKEFS_POSIX_DIR=/mnt/suite", "WAKEFS_SLOW=1")
	return withNode(run)
}

// mountDisk mounts the machine's disk, which the kernel finds in the background.
func mountDisk(dir string) error {
	for end := time.Now().Add(readyWithin); ; time.Sleep(time.Second) {
		err := unix.Mount("/dev/nvme0n1", dir, "ext4", 0, "")
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("mount the disk: %w", err)
		}
	}
}

// moveToDisk frees the memory of the ramdisk, as a machine with a disk would have it. The programs
// leave links behind, and the source is deleted.
func moveToDisk(dir string) error {
	for _, program := range []string{"/wakefs", "/tests"} {
		if out, err := exec.Command("mv", program, dir).CombinedOutput(); err != nil {
			return fmt.Errorf("move %s: %w: %s", program, err, out)
		}
		if err := os.Symlink(dir+program, program); err != nil {
			return err
		}
	}
	return os.RemoveAll("/" + sourceDir)
}

// withNode does something while a node serves /mnt.
func withNode(do func() error) error {
	node := exec.Command("/wakefs", "up", "--data", "/data/node", "--mount", "/mnt")
	node.Stderr = os.Stderr
	out, err := node.StdoutPipe()
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	if err := waitReady(bufio.NewScanner(out)); err != nil {
		return err
	}
	if err := os.Mkdir("/mnt/suite", 0o755); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	if err := node.Process.Signal(unix.SIGTERM); err != nil {
		return err
	}
	if err := node.Wait(); err != nil {
		return fmt.Errorf("the node: %w", err)
	}
	return nil
}

// loadModules loads the file systems that are not built into the kernel.
func loadModules() error {
	files, err := filepath.Glob("/*.ko*")
	if err != nil {
		return err
	}
	for _, path := range files {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		flags := 0
		if !strings.HasSuffix(path, ".ko") {
			flags = unix.MODULE_INIT_COMPRESSED_FILE
		}
		err = errors.Join(unix.FinitModule(int(f.Fd()), "", flags), f.Close())
		if err != nil {
			return fmt.Errorf("load %s: %w", path, err)
		}
	}
	return nil
}

// waitReady reads what the node prints until it is ready, and the rest in the background.
func waitReady(out *bufio.Scanner) error {
	ready := make(chan bool, 1)
	go func() {
		for out.Scan() {
			fmt.Println(out.Text())
			if out.Text() == "ready" {
				ready <- true
			}
		}
		close(ready)
	}()
	select {
	case ok := <-ready:
		if !ok {
			return errors.New("the node ended")
		}
		return nil
	case <-time.After(readyWithin):
		return errors.New("the node does not get ready")
	}
}
