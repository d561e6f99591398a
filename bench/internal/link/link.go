// Package link is a network of namespaces whose packets are delayed, limited in rate and counted.
// It needs root, ip(8) and /dev/net/tun, but no netem. The namespaces have no way out.
//
// Each host has a full-duplex link to one switch. A host is a server or a client, and the delay
// between two servers can differ from that to a client.
//
// # Sequential round trips
//
// Each host has a Lamport clock. A TCP payload carries its sender's clock, plus one if it comes
// from a client or goes to one. The highest clock is thus the length of the longest chain of such
// payloads in which each was sent after the one before had arrived, and half of it is the number of
// sequential round trips. Requests that are in flight together count once.
//
// That is an upper bound of the round trips that a program has waited for. It is close to them if
// the delay is much longer than the time that the hosts compute.
package link

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Shape is the speed of a Network. The zero value neither delays nor limits.
type Shape struct {
	ClientRTT time.Duration // the round-trip time between a client and any host
	ServerRTT time.Duration // the round-trip time between two servers
	Mbit      float64       // of each host, in each direction; 0 is no limit
	// ClientsOnly exempts the servers' links from that limit.
	ClientsOnly bool
}

// Counts is the traffic of a period. Bytes are those of IP packets that have a TCP payload.
type Counts struct {
	RoundTrips   float64 // sequential ones, of clients
	Sent         int64   // by clients
	Received     int64   // by clients
	AmongServers int64
}

// Network connects its hosts. It is safe for concurrent use.
type Network struct {
	Servers []*Host
	Clients []*Host

	hosts []*Host // both kinds, by the last byte of their address, less one
	stop  int     // an eventfd that ends carry
	ended chan error

	mu struct {
		sync.Mutex
		shape  Shape
		counts Counts
		clock  int64 // the highest of any host
		taken  int64 // clock at the last Take
	}
}

// New makes a network. Close removes it.
func New(servers, clients int) (*Network, error) {
	stop, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("making a network: %w", err)
	}
	n := &Network{stop: stop, ended: make(chan error, 1)}
	for i := range servers + clients {
		h, err := newHost(i+1, i >= servers)
		if err != nil {
			return nil, errors.Join(err, n.release())
		}
		n.hosts = append(n.hosts, h)
	}
	n.Servers = n.hosts[:servers]
	n.Clients = n.hosts[servers:]
	go func() { n.ended <- n.carry() }()
	return n, nil
}

// Close removes the network. It returns the error that stopped its packets earlier, if any.
func (n *Network) Close() error {
	if _, err := unix.Write(n.stop, []byte{1, 0, 0, 0, 0, 0, 0, 0}); err != nil {
		return err
	}
	return errors.Join(<-n.ended, n.release())
}

func (n *Network) release() error {
	err := unix.Close(n.stop)
	for _, h := range n.hosts {
		err = errors.Join(err, h.close())
	}
	return err
}

// Set gives the network another shape, for the packets that are sent from now on.
func (n *Network) Set(s Shape) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.shape = s
}

// Reset lets the network run at full speed.
func (n *Network) Reset() { n.Set(Shape{}) }

// Take returns the traffic since the last call.
func (n *Network) Take() Counts {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.mu.counts
	c.RoundTrips = float64(n.mu.clock-n.mu.taken) / 2
	n.mu.counts = Counts{}
	n.mu.taken = n.mu.clock
	return c
}

// packet is an IP packet on its way.
type packet struct {
	data  []byte
	to    *Host
	due   time.Time
	clock int64 // 0 without a TCP payload
}

// carry moves packets until Close. It waits in ppoll, because Go's timers round to milliseconds.
func (n *Network) carry() error {
	if err := useExactTimers(); err != nil {
		return err
	}
	polled := []unix.PollFd{{Fd: int32(n.stop), Events: unix.POLLIN}}
	for _, h := range n.hosts {
		polled = append(polled, unix.PollFd{Fd: int32(h.tun), Events: unix.POLLIN})
	}
	var queue []packet // by due time
	buf := make([]byte, LargeMTU)
	for {
		for len(queue) > 0 && !queue[0].due.After(time.Now()) {
			if err := n.deliver(queue[0]); err != nil {
				return err
			}
			queue = queue[1:]
		}
		var timeout *unix.Timespec
		if len(queue) > 0 {
			left := unix.NsecToTimespec(max(int64(time.Until(queue[0].due)), 0))
			timeout = &left
		}
		_, err := unix.Ppoll(polled, timeout, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || polled[0].Revents != 0 {
			return err
		}
		for i, from := range n.hosts {
			if polled[i+1].Revents == 0 {
				continue
			}
			size, err := unix.Read(from.tun, buf)
			if err != nil {
				return fmt.Errorf("receiving from %s: %w", from.Addr, err)
			}
			if to := n.destination(buf[:size]); to != nil {
				queue = enqueue(queue, n.send(from, to, slices.Clone(buf[:size])))
			}
		}
	}
}

// enqueue inserts p behind all packets that are not due later.
func enqueue(queue []packet, p packet) []packet {
	at := len(queue)
	for at > 0 && queue[at-1].due.After(p.due) {
		at--
	}
	return slices.Insert(queue, at, p)
}

// destination returns the host to which an IPv4 packet is addressed, or nil.
func (n *Network) destination(data []byte) *Host {
	if len(data) < 20 || data[0]>>4 != 4 {
		return nil
	}
	i := int(data[19]) - 1
	if i < 0 || i >= len(n.hosts) {
		return nil
	}
	return n.hosts[i]
}

// send counts a packet, and computes when it arrives.
func (n *Network) send(from, to *Host, data []byte) packet {
	n.mu.Lock()
	defer n.mu.Unlock()
	var onWire time.Duration
	if mbit := n.mu.shape.Mbit; mbit > 0 {
		onWire = time.Duration(float64(len(data)) * 8000 / mbit)
	}
	began := time.Now()
	arrived := began
	if from.client || !n.mu.shape.ClientsOnly {
		began = later(began, from.sentUntil)
		from.sentUntil = began.Add(onWire)
		arrived = from.sentUntil
	}
	if to.client || !n.mu.shape.ClientsOnly {
		to.receivedUntil = later(began, to.receivedUntil).Add(onWire)
		arrived = to.receivedUntil
	}

	rtt := n.mu.shape.ServerRTT
	var step int64
	if from.client || to.client {
		rtt = n.mu.shape.ClientRTT
		step = 1
	}
	p := packet{data: data, to: to, due: arrived.Add(rtt / 2)}
	if !hasTCPPayload(data) {
		return p
	}
	p.clock = max(from.clock, n.mu.taken) + step
	switch size := int64(len(data)); {
	case from.client:
		n.mu.counts.Sent += size
	case to.client:
		n.mu.counts.Received += size
	default:
		n.mu.counts.AmongServers += size
	}
	return p
}

func (n *Network) deliver(p packet) error {
	n.mu.Lock()
	p.to.clock = max(p.to.clock, p.clock)
	n.mu.clock = max(n.mu.clock, p.clock)
	n.mu.Unlock()
	if _, err := unix.Write(p.to.tun, p.data); err != nil {
		return fmt.Errorf("sending to %s: %w", p.to.Addr, err)
	}
	return nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func hasTCPPayload(data []byte) bool {
	ipHeader := int(data[0]&15) * 4
	if data[9] != unix.IPPROTO_TCP || len(data) < ipHeader+20 {
		return false
	}
	tcpHeader := int(data[ipHeader+12]>>4) * 4
	return len(data) > ipHeader+tcpHeader
}
