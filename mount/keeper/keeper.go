package keeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	iofs "io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// DefaultTimeout is the usual value of Options.Timeout.
	DefaultTimeout = 5 * time.Minute
	// MaxTimeout is its limit. After that time, the cluster has forgotten the mount's session.
	MaxTimeout = 12 * time.Hour
)

// Options configure a Keeper. All fields are required.
type Options struct {
	// Timeout is how long programs wait for the next server. Then they get errors.
	Timeout time.Duration
	Log     *slog.Logger
}

// Keeper holds one mount, for one server at a time.
type Keeper struct {
	o        Options
	lock     *os.File
	listener *net.UnixListener
	aborting sync.WaitGroup

	mu       sync.Mutex
	stopping bool
	server   *net.UnixConn // nil between servers
	mount    *heldMount    // nil if there is none
	paused   *time.Timer   // calls expire; nil unless the mount waits for a server
	aborted  string        // the mount point at which a dead mount was left, or ""
}

// Listen creates the socket, and its directory if that is missing. The caller must call Run.
func Listen(socket string, o Options) (*Keeper, error) {
	k := &Keeper{o: o}
	if err := k.listen(socket); err != nil {
		if k.lock != nil {
			_ = k.lock.Close() // it is empty
		}
		return nil, fmt.Errorf("cannot listen at %s: %w", socket, err)
	}
	return k, nil
}

func (k *Keeper) listen(socket string) error {
	addr, err := address(socket)
	if err != nil {
		return err
	}
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() != iofs.ModeSocket {
		return errors.New("it exists, and is not a socket; choose another path")
	}
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		return err
	}
	if k.lock, err = os.OpenFile(socket+".lock", os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600); err != nil {
		return err
	}
	if err := unix.Flock(int(k.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return fmt.Errorf("another keeper uses it; each mount needs a socket of its own (%w)", err)
	}
	if err := os.Remove(socket); err != nil && !errors.Is(err, iofs.ErrNotExist) {
		return err
	}
	if k.listener, err = net.ListenUnix(network, addr); err != nil {
		return err
	}
	if err := os.Chmod(socket, 0o600); err != nil {
		return errors.Join(err, k.listener.Close())
	}
	return nil
}

// Holds reports whether the keeper has a mount, served or not.
func (k *Keeper) Holds() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.mount != nil
}

// Paused reports whether the keeper has a mount that waits for a server.
func (k *Keeper) Paused() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.paused != nil
}

// Run serves until ctx ends. A mount that has no server then is aborted. Run returns the mount
// point at which it leaves a dead mount, or "".
func (k *Keeper) Run(ctx context.Context) (dead string, err error) {
	defer context.AfterFunc(ctx, k.stop)()
	k.accept()
	k.stop()
	k.mu.Lock()
	if k.mount != nil {
		k.o.Log.Warn("the paused mount ends with its keeper; if its server had crashed, "+
			"the writes that were not synced are lost", "dir", k.mount.dir)
		k.aborted = k.mount.dir
		k.abortLocked()
	}
	dead = k.aborted
	k.mu.Unlock()
	k.aborting.Wait()
	return dead, k.lock.Close()
}

// accept serves one server after the other, until the listener is closed. The next server waits in
// the backlog. A connection ends only when all threads of its process have exited, so two servers
// never use the mount at once.
func (k *Keeper) accept() {
	for {
		c, err := k.listener.AcceptUnix()
		switch {
		case err == nil:
			k.serve(c)
		case errors.Is(err, net.ErrClosed):
			return
		default: // a lack of memory or descriptors passes, and must not end the mount
			k.o.Log.Warn("cannot accept the next server; retrying", "err", err)
			time.Sleep(time.Second)
		}
	}
}

func (k *Keeper) stop() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stopping = true
	// Closing fails only if it was done before.
	_ = k.listener.Close()
	if k.server == nil {
		return
	}
	alive := send(k.server, message{kind: msgAck}) == nil // no message has the ID 0
	if alive && k.mount != nil {
		k.mount.release()
		k.mount = nil
		k.resumeLocked()
	}
	_ = k.server.Close()
}

// serve handles the messages of one server until it exits.
func (k *Keeper) serve(c *net.UnixConn) {
	defer c.Close()
	if err := checkPeer(c); err != nil {
		k.o.Log.Warn("refused a connection", "err", err)
		return
	}
	if !k.greet(c) {
		return
	}
	buf := make([]byte, headerSize+MaxNotify)
	for {
		m, err := receive(c, buf)
		if err != nil {
			k.pause()
			return
		}
		k.handle(c, m)
	}
}

func (k *Keeper) greet(c *net.UnixConn) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	hello := message{kind: msgHello}
	if k.mount != nil {
		hello.body, hello.fds = []byte(k.mount.dir), k.mount.fds
	}
	if k.stopping || send(c, hello) != nil {
		return false
	}
	k.server = c
	return true
}

func (k *Keeper) handle(c *net.UnixConn, m message) {
	// After an error, the server has exited, which serve notices.
	ack := func() { _ = send(c, message{kind: msgAck, id: m.id}) }
	k.mu.Lock()
	defer k.mu.Unlock()
	if m.kind != msgKeep {
		closeAll(m.fds...)
	}
	switch {
	case m.kind == msgKeep && m.fds != nil:
		k.abortLocked()
		k.mount, k.aborted = &heldMount{dir: string(m.body), fds: m.fds}, ""
	case m.kind == msgResume:
		k.resumeLocked()
	case m.kind == msgDrop:
		k.abortLocked()
	case m.kind == msgNotify && k.mount != nil:
		mount, list := k.mount, bytes.Clone(m.body)
		mount.notifying.Add(1)
		go func() {
			mount.notify(list)
			ack()
		}()
		return
	}
	ack()
}

// pause starts the timeout. A server that fails before it serves the mount does not extend it.
func (k *Keeper) pause() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.server = nil
	if k.mount == nil || k.paused != nil {
		return
	}
	k.o.Log.Info("the mount is paused until its server returns", "dir", k.mount.dir, "timeout", k.o.Timeout)
	var timer *time.Timer
	timer = time.AfterFunc(k.o.Timeout, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.paused == timer {
			k.expireLocked()
		}
	})
	k.paused = timer
}

func (k *Keeper) resumeLocked() {
	if k.paused != nil {
		k.paused.Stop()
		k.paused = nil
	}
}

func (k *Keeper) expireLocked() {
	k.o.Log.Error("no server has taken the mount over in time, so its programs get errors; "+
		"start wakefs, and then restart them", "dir", k.mount.dir, "timeout", k.o.Timeout)
	if k.server != nil {
		_ = send(k.server, message{kind: msgExpired}) // it may have exited
	}
	k.aborted = k.mount.dir
	k.abortLocked()
}

func (k *Keeper) abortLocked() {
	k.resumeLocked()
	if k.mount != nil {
		k.aborting.Go(k.mount.abort)
		k.mount = nil
	}
}
