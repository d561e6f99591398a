package wire

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// The usual congestion control of TCP sends ever more until a packet is lost. Before a slow link
// with a large buffer, as in many modems, one large frame then builds a queue of seconds, in which
// the packets of all other connections wait too. BBR keeps such a queue short. A connection changes
// to it only when it has met a queue, so that fast networks stay as their owners have set them up.

const (
	// blockedWrite is the time from which the write of a deadlinePart suggests a slow link.
	blockedWrite = 10 * time.Millisecond
	// longQueue is the delay, beyond the shortest round trip, that shows a large buffer.
	longQueue = 100 * time.Millisecond
)

// shortenQueue changes a TCP connection to BBR if its packets wait in a long queue, and reports
// whether they do. info is its tcpInfo.
func shortenQueue(nc net.Conn, info *unix.TCPInfo) bool {
	if info == nil || time.Duration(int64(info.Rtt)-int64(info.Min_rtt))*time.Microsecond < longQueue {
		return false
	}

	if raw, err := underlying[*net.TCPConn](nc).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // the next write reports a closed connection
			// The kernel may lack it, or keep it for root. The transfer works all the same.
			_ = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "bbr")
		})
	}
	return true
}
