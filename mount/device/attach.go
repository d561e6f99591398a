package device

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// flagNames are the flags of mount(2) that fusermount does not set by itself.
var flagNames = map[string]uintptr{"ro": unix.MS_RDONLY, "noexec": unix.MS_NOEXEC, "noatime": unix.MS_NOATIME}

// attach mounts a new connection at dir and returns its descriptor, with close-on-exec set.
func attach(dir string, o *gofuse.MountOptions, flags uintptr) (fd int, err error) {
	if !o.DirectMountStrict {
		options := strings.Join(commonOptions(o), ",")
		for name, flag := range flagNames {
			if flags&flag != 0 {
				options += "," + name
			}
		}
		return attachByHelper(dir, fmt.Sprintf("%s,fsname=%s,subtype=%s", options, o.FsName, o.Name))
	}
	if fd, err = openDevice(); err != nil {
		return -1, err
	}
	options := strings.Join(directOptions(fd, o), ",")
	if err := unix.Mount(o.FsName, dir, "fuse."+o.Name, flags, options); err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

func openDevice() (int, error) { return unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) }

// commonOptions returns the options that both the kernel and fusermount take.
func commonOptions(o *gofuse.MountOptions) []string {
	options := append([]string{fmt.Sprint("max_read=", o.MaxWrite)}, o.Options...)
	if o.AllowOther {
		options = append(options, "allow_other")
	}
	return options
}

// directOptions returns the options of a mount without fusermount.
func directOptions(device int, o *gofuse.MountOptions) []string {
	return append(commonOptions(o), fmt.Sprint("fd=", device), fmt.Sprintf("rootmode=%o", unix.S_IFDIR),
		fmt.Sprint("user_id=", os.Geteuid()), fmt.Sprint("group_id=", os.Getegid()))
}

// attachByHelper mounts through fusermount, which passes the descriptor back over the socket named
// by _FUSE_COMMFD.
func attachByHelper(dir, options string) (int, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	defer unix.Close(pair[0])
	theirs := os.NewFile(uintptr(pair[1]), "socket")
	defer theirs.Close()
	cmd := helper("-o", options, "--", dir)
	cmd.Env, cmd.ExtraFiles = []string{"_FUSE_COMMFD=3"}, []*os.File{theirs}
	if err := run(cmd); err != nil {
		return -1, err
	}
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(pair[0], make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC|unix.MSG_DONTWAIT)
	if err != nil {
		return -1, fmt.Errorf("%s did not pass back a FUSE descriptor: %w", cmd.Path, err)
	}
	if messages, _ := unix.ParseSocketControlMessage(control[:n]); len(messages) == 1 {
		if fds, _ := unix.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return fds[0], nil
		}
	}
	return -1, fmt.Errorf("%s did not pass back a FUSE descriptor", cmd.Path)
}

// Unmount unmounts dir, through fusermount if the caller lacks the privilege. With lazy, it also
// unmounts a busy mount, which leaves the directory tree immediately and ends when its last file is
// closed.
func Unmount(dir string, lazy bool) error {
	flags, flag := 0, "-u"
	if lazy {
		flags, flag = unix.MNT_DETACH, "-uz"
	}
	if err := unix.Unmount(dir, flags); !errors.Is(err, unix.EPERM) {
		return err
	}
	return run(helper(flag, "--", dir))
}

// helper returns a fusermount command. It also tries /bin, because mount(8) starts programs without
// PATH.
func helper(args ...string) *exec.Cmd {
	for _, name := range []string{"fusermount3", "/bin/fusermount3", "fusermount", "/bin/fusermount"} {
		if path, err := exec.LookPath(name); err == nil {
			return exec.Command(path, args...)
		}
	}
	return exec.Command("fusermount3", args...) // running it reports that it is missing
}

func run(cmd *exec.Cmd) error {
	out, err := cmd.CombinedOutput()
	if err != nil && len(out) > 0 {
		return fmt.Errorf("%s (%w)", bytes.TrimSpace(out), err)
	}
	return err
}
