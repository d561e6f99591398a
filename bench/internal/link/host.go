package link

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	device = "link0"
	// LargeMTU is that of a new host, so that carrying 1 Gbit/s takes little of the processors.
	LargeMTU = 65000
	// EthernetMTU is for slow links. TCP keeps several packets of each connection under way, so
	// with large ones any sender would queue seconds of data.
	EthernetMTU = 1500
)

// Host is a network namespace with one address.
type Host struct {
	Addr string // IPv4

	client bool
	tun    int
	calls  chan func() // run by a thread in the namespace

	// Network.mu guards these.
	clock         int64
	sentUntil     time.Time // until when its link is busy sending
	receivedUntil time.Time // until when its link is busy receiving
}

func newHost(number int, client bool) (*Host, error) {
	h := &Host{Addr: fmt.Sprintf("10.18.0.%d", number), client: client, tun: -1, calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // for good: the thread ends with the goroutine
		for call := range h.calls {
			call()
		}
	}()
	if err := h.Do(h.setUp); err != nil {
		return nil, errors.Join(fmt.Errorf("making the host %s: %w", h.Addr, err), h.close())
	}
	return h, nil
}

// Do calls f in the host's namespace. The sockets that f opens and the processes that it starts
// belong to the host.
func (h *Host) Do(f func() error) error {
	result := make(chan error)
	h.calls <- func() { result <- f() }
	return <-result
}

func (h *Host) setUp() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("opening /dev/net/tun: %w", err)
	}
	h.tun = tun
	request, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(tun, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("making a TUN device: %w", err)
	}
	return runIP("link set lo up\naddr add %s/24 dev %s\nlink set %[2]s mtu %d txqueuelen 10000 up\n",
		h.Addr, device, LargeMTU)
}

// SetMTU limits the packets of the connections that the host opens from now on.
func (h *Host) SetMTU(bytes int) error {
	return h.Do(func() error { return runIP("link set %s mtu %d\n", device, bytes) })
}

// runIP runs commands of ip(8), one on each line.
func runIP(format string, args ...any) error {
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(format, args...))
	if out, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("ip, of the package iproute2: %w: %s", err, out)
	}
	return nil
}

func (h *Host) close() error {
	close(h.calls)
	if h.tun < 0 {
		return nil
	}
	return unix.Close(h.tun)
}

// useExactTimers binds the goroutine to its thread for good, and removes the 50 µs by which the
// kernel may extend that thread's timeouts.
func useExactTimers() error {
	runtime.LockOSThread()
	return unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
}
