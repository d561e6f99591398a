package sandboxinit

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// sockets is what the sockets of a process say about it.
type sockets struct {
	listens    bool
	hasPort    bool  // it listens on TCP
	isClient   bool  // it is connected to an address, or the kernel does not say
	pairMakers []int // the processes that made its socket pairs
}

// readSockets asks copies of a process's sockets, because /proc does not show the peer of a Unix
// socket. It uses another thread, because the caller's has the program's seccomp filter.
func readSockets(pid int) (s sockets) {
	var reader sync.WaitGroup
	reader.Go(func() {
		dir := fmt.Sprintf("/proc/%d/fd/", pid)
		descriptors, _ := os.ReadDir(dir) // it may have ended
		for _, d := range descriptors {
			if target, _ := os.Readlink(dir + d.Name()); strings.HasPrefix(target, "socket:") {
				number, _ := strconv.Atoi(d.Name())
				if s.add(pid, number) != nil {
					s.isClient = true
				}
			}
		}
	})
	reader.Wait()
	return s
}

func (s *sockets) add(pid, descriptor int) error {
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(process)
	socket, err := unix.PidfdGetfd(process, descriptor, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)

	option := func(name int) int {
		value, _ := unix.GetsockoptInt(socket, unix.SOL_SOCKET, name) // every socket has these
		return value
	}
	own, _ := unix.Getsockname(socket) // without it the socket is not part of a pair
	peer, err := unix.Getpeername(socket)

	switch {
	case option(unix.SO_ACCEPTCONN) != 0:
		s.listens = true
		s.hasPort = s.hasPort || option(unix.SO_DOMAIN) != unix.AF_UNIX
	case err != nil || option(unix.SO_TYPE) == unix.SOCK_DGRAM || option(unix.SO_DOMAIN) == unix.AF_NETLINK:
	case !isUnnamed(peer):
		s.isClient = true
	case isUnnamed(own):
		maker, err := unix.GetsockoptUcred(socket, unix.SOL_SOCKET, unix.SO_PEERCRED)
		if err != nil {
			return err
		}
		s.pairMakers = append(s.pairMakers, int(maker.Pid))
	}
	return nil
}

// isUnnamed also holds for a name that the kernel has chosen, as it does for a socket pair that
// passes credentials; see "autobind" in unix(7).
func isUnnamed(address unix.Sockaddr) bool {
	a, ok := address.(*unix.SockaddrUnix)
	if !ok {
		return false
	}

	isAutobound := len(a.Name) == len("@12345") && strings.TrimRight(a.Name, "0123456789abcdef") == "@"
	return a.Name == "" || a.Name == "@" || isAutobound
}
