package device

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// readerRole is the right to read requests, which one server has at a time. It keeps it during a request that is likely to be quick, so what
// comes meanwhile wakes nobody. Before another one it leaves the post and sets a bell: a resting server is woken only if a
// request does come. Who is wrong about a quick one loses the post after a moment, so any handler may wait for any other request.
//
// Invariant: the post is taken, or the bell is set (or has just rung) and some server rests.
type readerRole struct {
	device   int    // immutable, as are the next three
	epoll    int    // an epoll instance, in which servers rest; the kernel wakes the one that came last
	shutdown int    // an eventfd in it, which wakes all
	spawn    func() // starts a server

	mu         sync.Mutex
	taken      bool
	idle       int // servers that wait for the bell, or are on their way there
	parked     int // those that wait to be called
	unpark     sync.Cond
	lastTicket ticket // the last one
	current    ticket // of the server that has the post
	seen       ticket // errands at the last look
	watchdog   *time.Timer
	watched    bool // watch is set
	ended      bool
}

// ticket is the number of a request during which a server keeps the post.
type ticket uint64

const noTicket ticket = 0

const (
	// watchEvery is for how long, up to twice that, a request may keep others waiting.
	watchEvery = time.Millisecond
	// maxIdle bounds the servers that wait for the bell: each keeps a thread, and for a while its place in the runtime. With two, a
	// program that asks one thing after the other has nobody called.
	maxIdle = 2
	// maxParked bounds the others that have nothing to do.
	maxParked = 64
)

func (p *readerRole) open(device int, spawn func()) (err error) {
	p.device, p.spawn, p.unpark.L = device, spawn, &p.mu
	if p.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return err
	}
	if p.shutdown, err = unix.Eventfd(0, unix.EFD_CLOEXEC); err != nil {
		return errors.Join(err, unix.Close(p.epoll))
	}
	p.watchdog = time.AfterFunc(time.Hour, p.checkStuck)
	p.watchdog.Stop()
	err = errors.Join(
		unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, p.shutdown, &unix.EpollEvent{Events: unix.EPOLLIN}),
		unix.EpollCtl(p.epoll, unix.EPOLL_CTL_ADD, device, &unix.EpollEvent{Events: unix.EPOLLONESHOT}))
	if err != nil {
		p.close()
	}
	return err
}

// begin starts the first server.
func (p *readerRole) begin() { p.beforeHandle(false) }

// end has all servers end, as soon as they rest.
func (p *readerRole) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.unpark.Broadcast()
	_, _ = unix.Write(p.shutdown, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // fails only if it counts to 2⁶⁴
}

// close is for when they have.
func (p *readerRole) close() {
	p.watchdog.Stop()
	_, _ = unix.Close(p.epoll), unix.Close(p.shutdown) // they hold nothing
}

// await returns when a resting server has the post, or false if it is to end.
func (p *readerRole) await() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.ended {
		if p.idle > maxIdle {
			if p.idle--; p.parked == maxParked {
				return false
			}
			p.parked++
			p.unpark.Wait()
			continue
		}
		p.mu.Unlock()
		var events [1]unix.EpollEvent
		n, _ := unix.EpollWait(p.epoll, events[:], -1) // fails only by a signal
		p.mu.Lock()
		if n > 0 && !p.taken && !p.ended {
			p.taken = true
			p.idle--
			return true
		}
	}
	return false
}

// yield gives the post up for lack of requests.
func (p *readerRole) yield() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle++
	p.vacateLocked()
}

// beforeHandle is called before a request is handled, and back after it.
func (p *readerRole) beforeHandle(quick bool) ticket {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !quick {
		p.vacateLocked()
		return noTicket
	}
	return p.issueTicketLocked()
}

// beforeReply is called before the answer is given: the program's next request is to wake nobody.
func (p *readerRole) beforeReply(e ticket) ticket {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken {
		return e
	}
	p.retakeLocked()
	return p.issueTicketLocked()
}

func (p *readerRole) issueTicketLocked() ticket {
	if !p.watched {
		p.watched, p.seen = true, p.lastTicket+1
		p.watchdog.Reset(watchEvery)
	}
	p.lastTicket++
	p.current = p.lastTicket
	return p.current
}

// afterReply tells whether the server has the post, still or again. Else it rests.
func (p *readerRole) afterReply(e ticket) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case e != noTicket && e == p.current:
		p.current = noTicket
	case !p.taken:
		p.retakeLocked()
	default:
		p.idle++
		return false
	}
	return true
}

// checkStuck takes the post from a server that is on the same errand as at the last look. A mount at rest is not looked at.
func (p *readerRole) checkStuck() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watched = p.seen != p.lastTicket; p.watched {
		p.seen = p.lastTicket
		p.watchdog.Reset(watchEvery)
	} else if p.current != noTicket {
		p.vacateLocked()
	}
}

// preempt takes the post from a server that is on an errand.
func (p *readerRole) preempt() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current != noTicket {
		p.vacateLocked()
	}
}

func (p *readerRole) retakeLocked() {
	p.taken = true
	p.armLocked(0)
}

func (p *readerRole) vacateLocked() {
	p.taken, p.current = false, noTicket
	if p.idle == 0 {
		p.idle++
		if p.parked > 0 {
			p.parked--
			p.unpark.Signal()
		} else {
			p.spawn()
		}
	}
	p.armLocked(unix.EPOLLIN)
}

// armLocked has the bell ring once at these events of the device, also if they are there already.
func (p *readerRole) armLocked(events uint32) {
	if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_MOD, p.device, &unix.EpollEvent{Events: events | unix.EPOLLONESHOT}); err != nil {
		panic("device: a descriptor was closed while in use: " + err.Error())
	}
}
