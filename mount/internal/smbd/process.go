package smbd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// A Kind says whether a process is smbd. Its values are stored in a keeper's memory.
type Kind uint8

// The kinds of process.
const (
	Other     Kind = iota // another program
	Connected             // an smbd that was seen with a connection
	Local                 // an smbd whose client uses a pipe or a Unix socket
	Hidden                // an smbd whose descriptors /proc does not show
)

// Identify returns the kind of a process that is opening a file. program is its name in /proc, to
// which newer releases of Samba add the client's address.
func Identify(process uint32, program string) Kind {
	if program != "smbd" && !strings.HasPrefix(program, "smbd[") {
		return Other
	}

	switch connected, err := IsConnected(process); {
	case err != nil:
		return Hidden
	case connected:
		return Connected
	}
	return Local
}

// IsConnected reports whether a process has a network socket. One that is gone has none.
func IsConnected(process uint32) (bool, error) {
	dir, err := os.Open(fmt.Sprintf("/proc/%d/fd", process))
	if err != nil {
		return false, unlessGone(err)
	}
	defer dir.Close()

	for {
		names, err := dir.Readdirnames(64) // the socket precedes most of the client's files
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, unlessGone(err)
		}

		for _, name := range names {
			if found, err := isNetworkSocket(dir.Name() + "/" + name); found || err != nil {
				return found, err
			}
		}
	}
}

// isNetworkSocket follows a link in /proc only if it names a socket. Any other may lead into the
// mount, which would then wait for itself.
func isNetworkSocket(link string) (bool, error) {
	target, err := os.Readlink(link)
	if err != nil || !strings.HasPrefix(target, "socket:") {
		return false, unlessGone(err)
	}

	var buf [32]byte // the size of the name in the kernel's struct proto
	if _, err := unix.Getxattr(link, "system.sockprotoname", buf[:]); err != nil {
		return false, unlessGone(os.NewSyscallError("getxattr", err))
	}

	// Not only TCP counts, or each file that came by another transport would be taken for broken.
	protocol := unix.ByteSliceToString(buf[:])
	return !strings.HasPrefix(protocol, "UNIX") && protocol != "NETLINK", nil
}

func unlessGone(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
