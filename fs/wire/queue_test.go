package wire

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLongQueueChangesCongestionControl(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	same, err := nc.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer same.Close()

	fd := int(same.Fd())
	for _, name := range []string{"bbr", "reno"} {
		if err := unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, name); err != nil {
			t.Skipf("the kernel does not offer %s to this user: %v", name, err)
		}
	}

	for _, c := range []struct {
		info unix.TCPInfo
		want string
	}{
		{unix.TCPInfo{Min_rtt: 300_000, Rtt: 290_000}, "reno"},
		{unix.TCPInfo{Min_rtt: 300_000, Rtt: 350_000}, "reno"},
		{unix.TCPInfo{Min_rtt: 20_000, Rtt: 350_000}, "bbr"},
	} {
		shortenQueue(Batched(RawIO(nc)), &c.info)
		if got, err := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION); got != c.want {
			t.Errorf("a round trip of %d µs, at least %d: %q, %v", c.info.Rtt, c.info.Min_rtt, got, err)
		}
	}
}
