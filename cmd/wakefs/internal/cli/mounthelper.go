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

// For an entry in /etc/fstab, mount(8) runs
//
//	/sbin/mount.TYPE NODE DIR [-fnsv] [-N NAMESPACE] [-t TYPE] [-o OPTIONS]
//
// When wakefs is started through a link of that name, it runs `wakefs mount` in the background and
// exits once the mount is ready. The options are the flags of `wakefs mount`.

// The exit codes of mount(8).
const (
	mountUsage  = 1
	mountFailed = 32
)

// isMountHelper reports whether mount(8) started this process.
func isMountHelper(arg0 string) bool {
	name := filepath.Base(arg0)
	return name == "mount.wakefs" || name == "mount.fuse.wakefs"
}

// kernelOptions are the options that the kernel enforces for any file system.
var kernelOptions = map[string]uintptr{"ro": unix.MS_RDONLY, "noexec": unix.MS_NOEXEC}

// ignoredOptions are meant for readers of fstab, or restate a default.
var ignoredOptions = []string{
	"rw", "defaults", "auto", "noauto", "_netdev", "nofail", "user", "users", "nouser", "owner", "group", "exec",
	"nosuid", "nodev", "noatime", "nodiratime", "relatime", "async", "allow_other", "remount",
}

// mountHelper implements the helper that mount(8) starts.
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
	opts := strings.Split(strings.Join(*options, ","), ",")
	var env []string
	var flags uintptr
	if err == nil {
		env, flags, err = mountOptionsOf(opts, *sloppy)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "mount.wakefs: "+err.Error())
		return mountUsage
	}
	if *fake {
		return exitOK
	}
	if slices.Contains(opts, "remount") {
		if err := restrict(f.Arg(1), flags); err != nil {
			fmt.Fprintf(os.Stderr, "mount.wakefs: remount %s: %v; only ro, rw and noexec can change while it is mounted\n",
				f.Arg(1), err)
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
		fmt.Fprintf(os.Stderr, "mount.wakefs: %s is mounted, but its options could not be applied: %v\n", f.Arg(1), err)
		return mountFailed
	}
	return exitOK
}

// mountOptionsOf translates options into mount flags and into environment variables for `wakefs
// mount`. Unlike arguments, variables do not appear in process listings.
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
			return nil, 0, fmt.Errorf("unknown option %s; the options are the flags in `wakefs mount --help`, without --",
				name)
		}
	}
	return env, flags, nil
}

// background starts `wakefs mount` and returns when the mount is ready.
func background(ctx context.Context, node, dir string, env []string) error {
	if at, err := mount.At(dir); err == nil && at != "" {
		var st unix.Statfs_t
		// already mounted; `mount -a` cannot see that, since the kernel shows another source
		if unix.Statfs(dir, &st) == nil {
			return nil
		}
	}
	cmd := exec.Command("/proc/self/exe", "mount", "--syslog", "--", node, dir)
	cmd.Args[0] = "wakefs"
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	// it may have exited
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if lines.Text() == "ready" {
			return nil
		}
	}
	_ = cmd.Wait() // the error below is more informative
	if stderr.Len() == 0 {
		return fmt.Errorf("`wakefs mount` exited: %v", cmd.ProcessState)
	}
	return errors.New(strings.TrimPrefix(strings.TrimSpace(stderr.String()), "wakefs: "))
}

// restrict remounts dir with flags in addition to those it has. Without ro it becomes writable.
func restrict(dir string, flags uintptr) error {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return err
	}
	for has, flag := range map[int64]uintptr{
		unix.ST_NOSUID: unix.MS_NOSUID, unix.ST_NODEV: unix.MS_NODEV, unix.ST_NOEXEC: unix.MS_NOEXEC,
		unix.ST_NOATIME: unix.MS_NOATIME,
	} {
		if st.Flags&has != 0 {
			flags |= flag
		}
	}
	return unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_BIND|flags, "")
}
