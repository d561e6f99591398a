package device

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// post is the right to read requests, which one server has at a time. It keeps it during a request that is likely to be quick, so what
// comes meanwhile wakes nobody. Before another one it leaves the post and sets a bell: a resting server is woken only if a
// request does come. Who is wrong about a quick one loses the post after a moment, so any handler may wait for any other request.
//
// Invariant: the post is taken, or the bell is set (or has just rung) and some server rests.
type post struct {
	device int    // immutable, as are the next three
	bell   int    // an epoll instance, in which servers rest; the kernel wakes the one that came last
	over   int    // an eventfd in it, which wakes all
	hire   func() // starts a server

	mu      sync.Mutex
	taken   bool
	resting int // servers that wait for the bell, or are on their way there
	spare   int // those that wait to be called
	called  sync.Cond
	errands errand // the last one
	out     errand // of the server that has the post
	seen    errand // errands at the last look
	watch   *time.Timer
	watched bool // watch is set
	ended   bool
}

// errand is the number of a request during which a server keeps the post.
type errand uint64

const noErrand errand = 0

const (
	// watchEvery is for how long, up to twice that, a request may keep others waiting.
	watchEvery = time.Millisecond
	// mostResting bounds the servers that wait for the bell: each keeps a thread, and for a while its place in the runtime. With two, a
	// program that asks one thing after the other has nobody called.
	mostResting = 2
	// mostSpare bounds the others that have nothing to do.
	mostSpare = 64
)

func (p *post) open(device int, hire func()) (err error) {
	p.device, p.hire, p.called.L = device, hire, &p.mu
	if p.bell, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return err
	}
	if p.over, err = unix.Eventfd(0, unix.EFD_CLOEXEC); err != nil {
		return errors.Join(err, unix.Close(p.bell))
	}
	p.watch = time.AfterFunc(time.Hour, p.look)
	p.watch.Stop()
	err = errors.Join(
		unix.EpollCtl(p.bell, unix.EPOLL_CTL_ADD, p.over, &unix.EpollEvent{Events: unix.EPOLLIN}),
		unix.EpollCtl(p.bell, unix.EPOLL_CTL_ADD, device, &unix.EpollEvent{Events: unix.EPOLLONESHOT}))
	if err != nil {
		p.close()
	}
	return err
}

// begin starts the first server.
func (p *post) begin() { p.leave(false) }

// end has all servers end, as soon as they rest.
func (p *post) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	p.called.Broadcast()
	_, _ = unix.Write(p.over, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // fails only if it counts to 2⁶⁴
}

// close is for when they have.
func (p *post) close() {
	p.watch.Stop()
	_, _ = unix.Close(p.bell), unix.Close(p.over) // they hold nothing
}

// await returns when a resting server has the post, or false if it is to end.
func (p *post) await() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.ended {
		if p.resting > mostResting {
			if p.resting--; p.spare == mostSpare {
				return false
			}
			p.spare++
			p.called.Wait()
			continue
		}
		p.mu.Unlock()
		var rung [1]unix.EpollEvent
		n, _ := unix.EpollWait(p.bell, rung[:], -1) // fails only by a signal
		p.mu.Lock()
		if n > 0 && !p.taken && !p.ended {
			p.taken = true
			p.resting--
			return true
		}
	}
	return false
}

// rest gives the post up for lack of requests.
func (p *post) rest() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.resting++
	p.vacateLocked()
}

// leave is called before a request is handled, and back after it.
func (p *post) leave(quick bool) errand {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !quick {
		p.vacateLocked()
		return noErrand
	}
	return p.errandLocked()
}

// returning is called before the answer is given: the program's next request is to wake nobody.
func (p *post) returning(e errand) errand {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.taken {
		return e
	}
	p.retakeLocked()
	return p.errandLocked()
}

func (p *post) errandLocked() errand {
	if !p.watched {
		p.watched, p.seen = true, p.errands+1
		p.watch.Reset(watchEvery)
	}
	p.errands++
	p.out = p.errands
	return p.out
}

// back tells whether the server has the post, still or again. Else it rests.
func (p *post) back(e errand) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case e != noErrand && e == p.out:
		p.out = noErrand
	case !p.taken:
		p.retakeLocked()
	default:
		p.resting++
		return false
	}
	return true
}

// look takes the post from a server that is on the same errand as at the last look. A mount at rest is not looked at.
func (p *post) look() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watched = p.seen != p.errands; p.watched {
		p.seen = p.errands
		p.watch.Reset(watchEvery)
	} else if p.out != noErrand {
		p.vacateLocked()
	}
}

// relieve takes the post from a server that is on an errand.
func (p *post) relieve() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out != noErrand {
		p.vacateLocked()
	}
}

func (p *post) retakeLocked() {
	p.taken = true
	p.ringAtLocked(0)
}

func (p *post) vacateLocked() {
	p.taken, p.out = false, noErrand
	if p.resting == 0 {
		p.resting++
		if p.spare > 0 {
			p.spare--
			p.called.Signal()
		} else {
			p.hire()
		}
	}
	p.ringAtLocked(unix.EPOLLIN)
}

// ringAtLocked has the bell ring once at these events of the device, also if they are there already.
func (p *post) ringAtLocked(events uint32) {
	if err := unix.EpollCtl(p.bell, unix.EPOLL_CTL_MOD, p.device, &unix.EpollEvent{Events: events | unix.EPOLLONESHOT}); err != nil {
		panic("device: a descriptor was closed while in use: " + err.Error())
	}
}
