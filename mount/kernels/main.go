// Command kernels runs tests in other kernels than this machine's, and on other processors: it
// boots each kernel in qemu, on a machine that has nothing but memory, with itself as the first
// process. Without --package that is the POSIX suite, on a mount.
//
//	kernels [--arch arm64] [--package ./triggers/worker] [--run REGEXP] [KERNEL...]
//
// It is started in the source's top folder, and compiles what it boots. Kernels are Debian's
// packages: downloaded once, unpacked, not installed. One that only depends on the newest stands
// for that. Without /dev/kvm, or for another processor, qemu computes every instruction, and the
// suite takes a quarter of an hour.
//
//   - main.go: the host's side, which compiles and boots
//   - debian.go: packages, of any architecture
//   - initrd.go: the archive that the kernel unpacks as its root directory
//   - programs.go: the programs that the tests of the sandbox need
//   - guest.go: the first process of the booted kernel
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// architecture is what differs between processors.
type architecture struct {
	qemu, from string   // the program, and Debian's package that has it
	machine    []string // its arguments
	cpu        string   // if there is no KVM
	console    string
	kernels    []string // if none is named
}

// Debian 12's own kernels, whose FUSE cannot map direct-I/O handles, and the newest ones packaged
// for it. The one for arm64 has pages of 16 KiB, as on a Raspberry Pi 5, whose processor this is.
var architectures = map[string]architecture{
	"amd64": {
		qemu: "qemu-system-x86_64", from: "qemu-system-x86", console: "ttyS0",
		cpu:     "max,erms=off,fsrm=off", // with these, the emulator copies memory byte by byte
		kernels: []string{"linux-image-cloud-amd64", "linux-image-6.12-cloud-amd64"},
	},
	"arm64": {
		qemu: "qemu-system-aarch64", from: "qemu-system-arm", cpu: "cortex-a76", console: "ttyAMA0",
		machine: []string{"-machine", "virt,gic-version=max"},
		kernels: []string{"linux-image-cloud-arm64", "linux-image-6.12-arm64-16k"},
	},
}

// options are the host's.
type options struct {
	job
	arch, cache string
	memory      int // MiB
	cpus        int
	all         bool // print every line
	programs    bool
	noKVM       bool
}

func main() {
	if os.Getpid() == 1 {
		guest()
	}
	var o options
	flag.StringVar(&o.arch, "arch", runtime.GOARCH, "amd64 or arm64")
	flag.StringVar(&o.Package, "package", posixSuite, "whose tests to run: the `folder`, from here")
	flag.StringVar(&o.Run, "run", "", "only the tests that match, as go test -run takes it")
	flag.StringVar(&o.Kills, "kills", "20", "how often the tests of the keeper kill a mount")
	flag.StringVar(&o.cache, "cache", "bin/kernels", "`folder` that keeps unpacked kernels")
	flag.IntVar(&o.memory, "memory", 4096, "memory of the booted machine, MiB")
	flag.IntVar(&o.cpus, "cpus", 2, "processors of the booted machine")
	flag.StringVar(&o.Disk, "disk", "", "give the booted machine a disk with a copy of this `folder`; needs mkfs.ext4")
	flag.BoolVar(&o.programs, "programs", false, "give the booted machine Debian's shells and tools, as the tests of the sandbox always get")
	flag.BoolVar(&o.all, "v", false, "print also what passes")
	flag.BoolVar(&o.noKVM, "no-kvm", false, "compute every instruction, though there is /dev/kvm: not each one works")
	flag.Parse()
	if err := o.testAll(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func (o *options) testAll(kernels []string) error {
	arch, known := architectures[o.arch]
	if !known {
		return fmt.Errorf("no machine is known for --arch %s", o.arch)
	}
	if len(kernels) == 0 {
		kernels = arch.kernels
	}
	cache, err := filepath.Abs(o.cache)
	if err != nil {
		return err
	}
	d := &debian{arch: o.arch, dir: filepath.Join(cache, o.arch)}
	if err := o.compile(d.dir); err != nil {
		return err
	}
	var failed error
	for _, k := range kernels {
		if err := o.test(arch, d, k); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", k, err))
		}
	}
	return failed
}

// compile makes the programs of the booted machine.
func (o *options) compile(dir string) error {
	for _, args := range [][]string{
		{"build", "-o", filepath.Join(dir, "init"), "./mount/kernels"},
		{"build", "-o", filepath.Join(dir, "wakefs"), "./cmd/wakefs"},
		{"test", "-c", "-o", filepath.Join(dir, "tests"), o.Package},
	} {
		cmd := exec.Command("go", args...)
		cmd.Env = append(os.Environ(), "GOARCH="+o.arch, "CGO_ENABLED=0")
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
		}
	}
	return nil
}

// test boots one kernel and prints what its machine says.
func (o *options) test(arch architecture, d *debian, name string) error {
	root, err := d.fetch(name)
	if err != nil {
		return err
	}
	images, err := filepath.Glob(filepath.Join(root, "boot/vmlinuz-*"))
	if err != nil || len(images) != 1 {
		return fmt.Errorf("%d kernels in the package: %w", len(images), err)
	}
	fmt.Printf("=== %s\n", strings.TrimPrefix(filepath.Base(images[0]), "vmlinuz-"))
	tools, err := d.fetch("busybox-static")
	if err != nil {
		return err
	}
	initrd := filepath.Join(d.dir, "initrd")
	if err := o.pack(d, root, tools, initrd); err != nil {
		return err
	}
	return o.boot(arch, images[0], initrd)
}

// pack makes the root directory of the booted machine.
func (o *options) pack(d *debian, kernel, tools, initrd string) error {
	a := newArchive()
	if o.programs || filepath.Clean(o.Package) == sandboxTests {
		programs, err := d.fetchPrograms()
		if err != nil {
			return err
		}
		if err := a.addTree(programs); err != nil {
			return err
		}
		a.text("etc/passwd", "root:x:0:0::/tmp:/bin/sh\n")
	} else {
		a.dir("bin")
		a.text("bin/bash", "#!/bin/sh\nexec sh \"$@\"\n") // what is in the docs is tried with it
	}

	for _, dir := range []string{"dev", "proc", "sys", "tmp", "data", "mnt", "usr"} {
		a.dir(dir)
	}
	for _, name := range []string{"init", "wakefs", "tests"} {
		a.file(name, filepath.Join(d.dir, name))
	}
	a.file("bin/busybox", filepath.Join(tools, "bin/busybox"))

	text, err := json.Marshal(o.job)
	if err != nil {
		return err
	}
	a.text(jobFile, string(text))

	// A machine loads these on demand. A kernel has no file for a module that is built in.
	for _, module := range []string{"fuse/fuse", "overlayfs/overlay"} {
		files, err := filepath.Glob(filepath.Join(kernel, "lib/modules/*/kernel/fs", module+".ko*"))
		if err != nil {
			return err
		}
		for _, file := range files {
			a.file(filepath.Base(file), file)
		}
	}

	// Tests read what is beside them, and the docs.
	source, err := exec.Command("git", "ls-files", "-z").Output()
	if err != nil {
		return fmt.Errorf("git ls-files: %w", err)
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(source), "\x00"), "\x00") {
		// else it is deleted, and not committed yet
		if st, err := os.Lstat(name); err == nil && st.Mode().IsRegular() {
			a.file(filepath.Join(sourceDir, name), name)
		}
	}
	return a.write(initrd)
}

// diskSize is that of a sparse file.
const diskSize = "40G"

// boot runs the machine until it prints the tests' result.
func (o *options) boot(arch architecture, kernel, initrd string) error {
	accel, cpu := "tcg,thread=multi", arch.cpu
	if _, err := os.Stat("/dev/kvm"); err == nil && o.arch == runtime.GOARCH && !o.noKVM {
		accel, cpu = "kvm", "host"
	}
	args := append([]string{"-accel", accel, "-cpu", cpu, "-smp", fmt.Sprint(o.cpus), "-m", fmt.Sprint(o.memory),
		"-kernel", kernel, "-initrd", initrd, "-append", "console=" + arch.console + " quiet panic=-1 rdinit=/init",
		"-display", "none", "-no-reboot", "-nodefaults", "-serial", "stdio"}, arch.machine...)
	if o.Disk != "" {
		image := filepath.Join(filepath.Dir(initrd), "disk")
		defer os.Remove(image)
		if out, err := exec.Command("mkfs.ext4", "-qF", "-d", o.Disk, image, diskSize).CombinedOutput(); err != nil {
			return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
		}
		// Debian's cloud kernels need no module for NVMe.
		args = append(args, "-drive", "file="+image+",format=raw,if=none,id=disk,cache=unsafe",
			"-device", "nvme,drive=disk,serial=disk")
	}
	cmd := exec.Command(arch.qemu, args...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("%w (package %s)", err, arch.from)
	}
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		line = strings.TrimRight(line, "\r\n")
		if verdict, ok := strings.CutPrefix(line, verdictPrefix); ok {
			// The machine has nothing to save, and not every one can power itself off.
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			if verdict != passed {
				return errors.New(verdict)
			}
			return nil
		} else if line != "" && (o.all || !strings.HasPrefix(line, "=== ") && !strings.Contains(line, "--- PASS")) {
			fmt.Println(line)
		}
		if err != nil {
			return errors.Join(errors.New("the machine ended before the tests did"), cmd.Wait())
		}
	}
}
