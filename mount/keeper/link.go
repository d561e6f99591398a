package keeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

const (
	// dialTimeout is how long Dial waits for the keeper to listen, and for the previous server to
	// exit.
	dialTimeout = 15 * time.Second
	dialEvery   = 50 * time.Millisecond
	// redialEvery is how often a server looks for a new keeper.
	redialEvery = 500 * time.Millisecond
)

// Link is a server's connection to its keeper. If the keeper exits, Link gives the mount to the
// next one. It is safe for concurrent use.
type Link struct {
	socket string
	log    *slog.Logger
	close  context.CancelFunc

	mu      sync.Mutex
	conn    *net.UnixConn // nil while there is no keeper
	dir     string
	fds     []int // nil if there is no mount
	lastID  uint64
	waiting map[uint64]chan bool // receives whether the keeper has acknowledged the message
}

// Inheritance is what the previous server has left.
type Inheritance struct {
	Dir    string // its mount point
	Memory int    // a descriptor of its kept memory, which the caller must close
}

// Dial connects to a keeper. It returns nil for the inheritance if that has no mount. Otherwise
// the caller must call Resume or Drop before Keep.
func Dial(ctx context.Context, socket string, log *slog.Logger) (*Link, *Inheritance, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, hello, err := connect(ctx, socket)
	for isAbsent(err) && fs.Sleep(ctx, dialEvery) == nil {
		c, hello, err = connect(ctx, socket)
	}
	if isAbsent(err) {
		return nil, nil, fmt.Errorf("no keeper listens at %s; start one with `wakefs keep %[1]s`", socket)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("cannot use the keeper at %s: %w", socket, err)
	}
	life, end := context.WithCancel(context.Background())
	l := &Link{
		socket: socket, log: log, close: end,
		conn: c, dir: string(hello.body), fds: hello.fds, waiting: map[uint64]chan bool{},
	}
	var left *Inheritance
	if l.fds != nil {
		left = &Inheritance{Dir: l.dir}
		if left.Memory, err = duplicate(l.fds[fdMemory]); err != nil {
			l.Close()
			return nil, nil, err
		}
	}
	go l.run(life, c)
	return l, left, nil
}

func isAbsent(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ECONNREFUSED)
}

func duplicate(fd int) (int, error) { return unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0) }

// connect waits for the keeper's greeting.
func connect(ctx context.Context, socket string) (c *net.UnixConn, hello message, err error) {
	addr, err := address(socket)
	if err != nil {
		return nil, hello, err
	}
	conn, err := net.DialUnix(network, nil, addr)
	if err != nil {
		return nil, hello, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // nothing was sent
	if err = checkPeer(conn); err == nil {
		hello, err = receive(conn, make([]byte, headerSize+unix.PathMax))
	}
	if !stop() {
		err = errors.New("another process is using it; stop that first, or give each mount a keeper of its own")
	}
	if err != nil {
		closeAll(hello.fds...)
		_ = conn.Close()
		return nil, message{}, err
	}
	return conn, hello, nil
}

// run reads the messages of one keeper after another.
func (l *Link) run(ctx context.Context, c *net.UnixConn) {
	for c != nil {
		l.read(c)
		if ctx.Err() != nil {
			return
		}
		l.log.Warn("the keeper has exited, so the mount would not survive a restart; start it again", "socket", l.socket)
		c = l.redial(ctx)
	}
}

func (l *Link) read(c *net.UnixConn) {
	defer l.disconnect()
	buf := make([]byte, headerSize)
	for {
		m, err := receive(c, buf)
		if err != nil {
			return
		}
		if m.kind == msgExpired {
			l.forget()
		}
		l.mu.Lock()
		if done := l.waiting[m.id]; done != nil {
			delete(l.waiting, m.id)
			done <- true
		}
		l.mu.Unlock()
	}
}

func (l *Link) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		_ = l.conn.Close() // the callers of unacknowledged messages are told below
		l.conn = nil
	}
	for _, done := range l.waiting {
		done <- false
	}
	clear(l.waiting)
}

// redial gives the mount to the next keeper that has none. It returns nil if ctx ends first.
func (l *Link) redial(ctx context.Context) *net.UnixConn {
	for fs.Sleep(ctx, redialEvery) == nil {
		c, hello, err := connect(ctx, l.socket)
		if err != nil {
			continue
		}
		closeAll(hello.fds...)
		if hello.fds == nil && l.adopt(ctx, c) {
			l.log.Warn("the mount has a keeper again", "socket", l.socket)
			return c
		}
		_ = c.Close() // the next attempt starts over
	}
	return nil
}

func (l *Link) adopt(ctx context.Context, c *net.UnixConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil || l.fds != nil && send(c, message{kind: msgKeep, body: []byte(l.dir), fds: l.fds}) != nil {
		return false
	}
	l.conn = c
	return true
}

// call sends a message, and reports whether a keeper has acknowledged it.
func (l *Link) call(m message) bool {
	done := make(chan bool, 1)
	l.mu.Lock()
	c := l.conn
	if c == nil {
		l.mu.Unlock()
		return false
	}
	l.lastID++
	m.id = l.lastID
	l.waiting[m.id] = done
	l.mu.Unlock()
	if err := send(c, m); err != nil {
		// The connection stays open, or a keeper that is alive would admit another server.
		l.mu.Lock()
		delete(l.waiting, m.id)
		l.mu.Unlock()
		return false
	}
	return <-done
}

// Resume stops the keeper's timeout, and returns a descriptor of the inherited /dev/fuse, which the
// caller must close.
func (l *Link) Resume() (device int, err error) {
	l.call(message{kind: msgResume}) // without a keeper, there is no timeout
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fds == nil {
		return -1, errors.New("the keeper's timeout has passed")
	}
	return duplicate(l.fds[fdDevice])
}

// ioctlClone is FUSE_DEV_IOC_CLONE.
const ioctlClone = 0x8004e500

// Keep gives the keeper a new mount. The caller still owns the two descriptors.
func (l *Link) Keep(dir string, device, memory int) error {
	clone, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: "/dev/fuse", Err: err}
	}
	defer closeAll(clone)
	if err := unix.IoctlSetPointerInt(clone, ioctlClone, device); err != nil {
		return &os.PathError{Op: "clone", Path: "/dev/fuse", Err: err}
	}
	fds := []int{fdDevice: device, fdClone: clone, fdMemory: memory}
	for i := range fds {
		if fds[i], err = duplicate(fds[i]); err != nil {
			closeAll(fds[:i]...)
			return err
		}
	}
	l.mu.Lock()
	l.dir, l.fds = dir, fds
	l.mu.Unlock()
	if !l.call(message{kind: msgKeep, body: []byte(dir), fds: fds}) {
		return fmt.Errorf("the keeper at %s has not taken the mount; check that it is running", l.socket)
	}
	return nil
}

// Kept reports whether a keeper has the mount.
func (l *Link) Kept() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil && l.fds != nil
}

// Notify has the keeper write FUSE notifications of up to MaxNotify bytes, and waits for that. It
// returns false if the caller must write them itself.
func (l *Link) Notify(list []byte) bool {
	return l.Kept() && l.call(message{kind: msgNotify, body: list})
}

// Drop makes the keeper give up the mount, which ends with the caller's last descriptor.
func (l *Link) Drop() {
	l.forget()
	l.call(message{kind: msgDrop}) // without a keeper, nothing holds it
}

func (l *Link) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	closeAll(l.fds...)
	l.fds = nil
}

// Close lets the keeper admit the next server. A process that has served a mount which is still
// kept must exit instead, because its handlers may be running.
func (l *Link) Close() {
	l.close()
	l.forget()
	l.disconnect()
}
