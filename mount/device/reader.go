package device

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// readerRole is the right to read requests, which one worker holds at a time.
//
// The holder keeps the role while it handles a request that is predicted to be quick, so requests
// that arrive in the meantime wake no thread. Before any other request, it gives up the role and
// arms epoll, so an idle worker wakes only if a request arrives. If a quick request turns out slow,
// a watchdog takes the role away. Any handler may therefore wait for any other request.
//
// Invariant: either the role is taken, or epoll is armed (or has just fired) and a worker is idle.
type readerRole struct {
	device   int    // immutable, as are the next three
	epoll    int    // idle workers wait here; the kernel wakes the most recent one
	shutdown int    // an eventfd in epoll that wakes all workers
	spawn    func() // starts a worker

	mu         sync.Mutex
	taken      bool
	idle       int // workers that wait in epoll, or are about to
	parked     int // workers that wait for unpark
	unpark     sync.Cond
	lastTicket ticket // the most recently issued
	current    ticket // that of the role's holder, if it is in a handler
	seen       ticket // lastTicket at the watchdog's last check
	watchdog   *time.Timer
	watched    bool // the watchdog is running
	ended      bool
}

// ticket identifies a request during which a worker keeps the role.
type ticket uint64

const noTicket ticket = 0

const (
	// watchEvery is the watchdog's interval. A request can block others for up to twice as long.
	watchEvery = time.Millisecond
	// maxIdle limits the workers that wait in epoll. Each occupies a thread, and for a while a
	// processor of the Go runtime. With two, a program that sends requests one at a time never
	// unparks a worker.
	maxIdle = 2
	// maxParked limits the other workers that have nothing to do.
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

// begin starts the first worker.
func (p *readerRole) begin() { p.beforeHandle(false) }

// end makes each worker exit as soon as it is idle.
func (p *readerRole) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended { // the descriptors may be closed
		return
	}
	p.ended = true
	p.unpark.Broadcast()
	// fails only if the counter overflows
	_, _ = unix.Write(p.shutdown, []byte{1, 0, 0, 0, 0, 0, 0, 0})
}

// close frees the descriptors after all workers have exited.
func (p *readerRole) close() {
	p.watchdog.Stop()
	_, _ = unix.Close(p.epoll), unix.Close(p.shutdown) // there is nothing to flush
}

// await blocks an idle worker until it holds the role. It returns false if the worker should exit.
func (p *readerRole) await() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.ended {
		if p.idle > maxIdle {
			p.idle--
			if p.parked == maxParked {
				return false
			}
			p.parked++
			p.unpark.Wait()
			continue
		}
		p.mu.Unlock()
		var events [1]unix.EpollEvent
		n, _ := unix.EpollWait(p.epoll, events[:], -1) // fails only with EINTR
		p.mu.Lock()
		if n > 0 && !p.taken && !p.ended {
			p.taken = true
			p.idle--
			return true
		}
	}
	return false
}

// yield gives up the role because no request is waiting.
func (p *readerRole) yield() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle++
	p.vacateLocked()
}

// beforeHandle is called before a handler runs. It gives up the role unless the request is quick.
func (p *readerRole) beforeHandle(quick bool) ticket {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !quick {
		p.vacateLocked()
		return noTicket
	}
	return p.issueTicketLocked()
}

// beforeReply retakes a vacant role before the reply is written, so that the program's next request
// wakes no thread.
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

// afterReply reports whether the worker holds the role, retaking it if it is vacant. If not, the
// worker becomes idle.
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

// checkStuck is the watchdog. It takes the role from a worker that is in the same request as at the
// last check. It stops while the mount is idle.
func (p *readerRole) checkStuck() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watched = p.seen != p.lastTicket
	if p.watched {
		p.seen = p.lastTicket
		p.watchdog.Reset(watchEvery)
	} else if p.current != noTicket {
		p.vacateLocked()
	}
}

// preempt takes the role from a worker that is in a handler.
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

// armLocked makes epoll fire once for these events of the device, including those already pending.
func (p *readerRole) armLocked(events uint32) {
	if err := unix.EpollCtl(p.epoll, unix.EPOLL_CTL_MOD, p.device,
		&unix.EpollEvent{Events: events | unix.EPOLLONESHOT}); err != nil {
		panic("device: a descriptor was closed while in use: " + err.Error())
	}
}
