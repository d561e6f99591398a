package worker

import (
	"errors"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// randomDevice is the only file of a compiled function. It gives nothing that getrandom(2) does
// not. Without it, code that comes from C, such as SQLite, seeds its random numbers with the time
// and the process ID, which is 1 in every worker.
const randomDevice = "/dev/urandom"

// mountWithRandomDevice mounts a read-only file system on dir that has only randomDevice. Its
// directories cannot be opened.
func mountWithRandomDevice(dir string) error {
	if err := unix.Mount("wakefs", dir, "tmpfs", rootFlags&^unix.MS_RDONLY, "size=4k,nr_inodes=4,mode=700"); err != nil {
		return err
	}

	device := dir + randomDevice
	return errors.Join(
		os.Mkdir(path.Dir(device), 0o700),
		os.WriteFile(device, nil, 0),
		os.Chmod(path.Dir(device), 0o111),
		os.Chmod(dir, 0o111),
		os.NewSyscallError("mount "+randomDevice, unix.Mount(randomDevice, device, "", unix.MS_BIND, "")),
		unix.Mount("", dir, "", unix.MS_REMOUNT|rootFlags, ""),
	)
}
