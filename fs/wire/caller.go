package wire

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/user"
	"strconv"

	"golang.org/x/sys/unix"
)

// A namedPeer is a connection that can name its peer, as a member of the file system.
type namedPeer interface{ Name() string }

// caller names the peer of a connection for the log. It uses nothing that the request claims.
func (c *serverConn) caller() string {
	if p, ok := c.nc.(namedPeer); ok {
		return p.Name()
	}

	cred := c.cred
	switch {
	case cred == nil:
		return peerName(c.nc)
	case int(cred.Pid) == os.Getpid():
		return "this node's console" // which logs its user
	}

	who := fmt.Sprintf("uid %d, pid %d", cred.Uid, cred.Pid)
	if u, err := user.LookupId(strconv.FormatUint(uint64(cred.Uid), 10)); err == nil {
		return u.Username + " (" + who + ")"
	}
	return who
}

type operatorKey struct{}

// FromOperator reports whether the request of a handler's context came over a Unix socket, from
// another process of root or of the server's user. The server's own process speaks for the users of
// its console.
func FromOperator(ctx context.Context) bool { return ctx.Value(operatorKey{}) == true }

func isOperator(cred *unix.Ucred) bool {
	if cred == nil || int(cred.Pid) == os.Getpid() {
		return false
	}
	return cred.Uid == 0 || int(cred.Uid) == os.Geteuid()
}

// peerCredentials returns the process at the other end of a Unix socket, or else nil.
func peerCredentials(nc net.Conn) (cred *unix.Ucred) {
	socket, ok := nc.(*net.UnixConn)
	if !ok {
		return nil
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil
	}

	closed := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if closed != nil || err != nil {
		return nil
	}
	return cred
}
