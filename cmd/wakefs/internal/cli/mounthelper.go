package cli

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/mount"
)

// mount(8) runs /sbin/mount.TYPE NODE DIR [-fnsv] [-N NAMESPACE] [-t TYPE] [-o OPTIONS] for what is in /etc/fstab. A link of that name to
// wakefs does what `wakefs mount` does, in the background: it returns when the mount answers. Options are the flags of `wakefs mount`.

// The exit codes of mount(8).
const (
	mountUsage  = 1
	mountFailed = 32
)

// isMountHelper tells whether mount(8) has started this process.
func isMountHelper(arg0 string) bool {
	name := filepath.Base(arg0)
	return name == "mount.wakefs" || name == "mount.fuse.wakefs"
}

// kernelOptions are those that a mount point can have whatever is mounted there.
var kernelOptions = map[string]uintptr{"ro": unix.MS_RDONLY, "noexec": unix.MS_NOEXEC}

// ignoredOptions are for those who read fstab, or say what is so anyway.
var ignoredOptions = []string{
	"rw", "defaults", "auto", "noauto", "_netdev", "nofail", "user", "users", "nouser", "owner", "group", "exec", "nosuid", "nodev",
	"noatime", "nodiratime", "relatime", "async", "allow_other", "remount",
}

// mountHelper is what mount(8) starts.
func mountHelper(ctx context.Context, args []string) int {
	f := pflag.NewFlagSet("mount.wakefs", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	options := f.StringArrayP("options", "o", nil, "")
	fake := f.BoolP("fake", "f", false, "")
	sloppy := f.BoolP("sloppy", "s", false, "")
	f.BoolP("no-mtab", "n", false, "")
	f.BoolP("verbose", "v", false, "")
	f.StringP("namespace", "N", "", "")
	f.StringP("types", "t", "", "")
	err := f.Parse(args)
	if err == nil && f.NArg() != 2 {
		err = errors.New("need NODE and DIR, as in `mount -t wakefs box:7400 /mnt/wakefs`")
	}
	told := strings.Split(strings.Join(*options, ","), ",")
	var env []string
	var flags uintptr
	if err == nil {
		env, flags, err = mountOptionsOf(told, *sloppy)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mount.wakefs: "+err.Error())
		return mountUsage
	}
	if *fake {
		return exitOK
	}
	if slices.Contains(told, "remount") {
		if err := restrict(f.Arg(1), flags); err != nil {
			fmt.Fprintf(os.Stderr, "mount.wakefs: remount %s: %v; only ro, rw and noexec can change while it is mounted\n", f.Arg(1), err)
			return mountFailed
		}
		return exitOK
	}
	if err := background(ctx, f.Arg(0), f.Arg(1), env); err != nil {
		fmt.Fprintln(os.Stderr, "mount.wakefs: "+err.Error())
		return mountFailed
	}
	if flags == 0 {
		return exitOK
	}
	if err := restrict(f.Arg(1), flags); err != nil {
		fmt.Fprintf(os.Stderr, "mount.wakefs: %s is mounted, but not as told: %v\n", f.Arg(1), err)
		return mountFailed
	}
	return exitOK
}

// mountOptionsOf translates options: into variables of `wakefs mount`, which nobody sees in a list of processes, and into flags of the mount point.
func mountOptionsOf(options []string, sloppy bool) (env []string, flags uintptr, err error) {
	known := newMount().Flags()
	for _, o := range options {
		name, value, has := strings.Cut(o, "=")
		f := known.Lookup(name)
		switch {
		case o == "" || slices.Contains(ignoredOptions, name) || strings.HasPrefix(name, "x-") || name == "comment":
		case kernelOptions[o] != 0:
			flags |= kernelOptions[o]
		case f != nil && !f.Hidden:
			if !has && f.Value.Type() == "bool" {
				value, has = "true", true
			}
			if !has || value == "" {
				return nil, 0, fmt.Errorf("the option %s needs a value: %s=…", name, name)
			}
			if err := set(f, []string{value}); err != nil {
				return nil, 0, fmt.Errorf("the option %s: %w", name, err)
			}
			env = append(env, variable(name)+"="+value)
		case !sloppy:
			return nil, 0, fmt.Errorf("there is no option %s; those of `wakefs mount --help` are, without --", name)
		}
	}
	return env, flags, nil
}

// background starts `wakefs mount` and returns when the mount answers.
func background(ctx context.Context, node, dir string, env []string) error {
	if at, err := mount.At(dir); err == nil && at != "" {
		var st unix.Statfs_t
		if unix.Statfs(dir, &st) == nil { // as for `mount -a`, which does not know it: the kernel shows another source
			return nil
		}
	}
	cmd := exec.Command("/proc/self/exe", "mount", "--syslog", "--", node, dir)
	cmd.Args[0] = "wakefs"
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var said bytes.Buffer
	cmd.Stderr = &said
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) }) // it may have ended
	defer stop()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if lines.Text() == "ready" {
			return nil
		}
	}
	_ = cmd.Wait() // what it said is better, or how it ended
	if said.Len() == 0 {
		return fmt.Errorf("`wakefs mount` has ended: %v", cmd.ProcessState)
	}
	return errors.New(strings.TrimPrefix(strings.TrimSpace(said.String()), "wakefs: "))
}

// restrict gives a mount point flags beside those that every one of wakefs has. Without ro among them it can be written.
func restrict(dir string, flags uintptr) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return err
	}
	for has, flag := range map[int64]uintptr{unix.ST_NOSUID: unix.MS_NOSUID, unix.ST_NODEV: unix.MS_NODEV, unix.ST_NOEXEC: unix.MS_NOEXEC, unix.ST_NOATIME: unix.MS_NOATIME} {
		if st.Flags&has != 0 {
			flags |= flag
		}
	}
	return unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_BIND|flags, "")
}
