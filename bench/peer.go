package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/bench/internal/link"
	"github.com/wakefs/wakefs/fs"
)

// A peer is another file system or S3 server. A script runs it; see README.md.
type peer struct {
	name    string
	script  string
	dir     string // holds its data, its cache, its mount point and its log
	address string // of its servers

	server, client *link.Host // nil is this machine's own network
	servers, mount *group     // nil unless they run
}

// newPeer lays out a peer below parent, and names it after its script. Without a network it gets a
// random loopback address, where the script's fixed ports are free.
func newPeer(script, parent string, net *link.Network) *peer {
	name := strings.TrimSuffix(filepath.Base(script), filepath.Ext(script))
	p := &peer{name: name, script: script, dir: filepath.Join(parent, name)}
	if net == nil {
		p.address = fmt.Sprintf("127.75.%d.%d", rand.N(256), 1+rand.N(254))
		return p
	}

	p.server, p.client = net.Servers[0], net.Clients[0]
	p.address = p.server.Addr
	return p
}

// start starts the servers and the mount. The caller closes the peer even after an error.
func (p *peer) start(ctx context.Context) error {
	if err := p.serve(ctx, "serve"); err != nil {
		return err
	}
	return p.remount(ctx, false)
}

// startS3 is like start for an S3 server, and returns the URL of its bucket.
func (p *peer) startS3(ctx context.Context) (string, error) {
	if err := p.serve(ctx, "s3"); err != nil {
		return "", err
	}
	url, err := os.ReadFile(p.readyFile())
	return strings.TrimSpace(string(url)), err
}

// serve starts the servers that a verb of the script stands for, and waits until they are ready.
func (p *peer) serve(ctx context.Context, verb string) (err error) {
	if err := errors.Join(os.MkdirAll(p.data(), 0o755), os.MkdirAll(p.mountPoint(), 0o755)); err != nil {
		return err
	}
	if p.servers, err = p.run(p.server, verb, p.data()); err != nil {
		return err
	}
	return p.await(ctx, p.servers, func() bool {
		_, err := os.Stat(p.readyFile())
		return err == nil
	})
}

func (p *peer) data() string { return filepath.Join(p.dir, "data") }

func (p *peer) readyFile() string { return filepath.Join(p.data(), "ready") }

func (p *peer) mountPoint() string { return filepath.Join(p.dir, "mnt") }

func (p *peer) log() string { return filepath.Join(p.dir, "log") }

// remount starts a new mount, with an empty cache folder unless keepCache is set.
func (p *peer) remount(ctx context.Context, keepCache bool) error {
	if err := p.unmount(); err != nil {
		return err
	}
	cache := filepath.Join(p.dir, "cache")
	if !keepCache {
		if err := errors.Join(os.RemoveAll(cache), os.Mkdir(cache, 0o755)); err != nil {
			return err
		}
	}

	var err error
	if p.mount, err = p.run(p.client, "mount", cache, p.mountPoint()); err != nil {
		return err
	}
	return p.await(ctx, p.mount, func() bool { return isMountPoint(p.mountPoint()) })
}

// unmount ends the mount. It may hang, so nothing looks at it before its processes are gone.
func (p *peer) unmount() error {
	// Only root may do this. For other users the peer unmounts when it gets SIGTERM.
	err := unix.Unmount(p.mountPoint(), unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	p.mount.stop()
	p.mount = nil

	if isMountPoint(p.mountPoint()) {
		return errors.Join(fmt.Errorf("%s is still mounted; run `fusermount -uz` on it", p.mountPoint()), err)
	}
	return nil
}

// use runs work, which uses the mount, for at most timeout. After a failure it ends the mount, and
// the next call starts a new one.
func (p *peer) use(ctx context.Context, timeout time.Duration, work func(context.Context) error) (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, p.unmount())
		}
	}()
	if p.mount == nil {
		if err := p.remount(ctx, false); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it has not finished after %v", timeout))
	defer cancel()
	// Not even SIGKILL ends a process that waits for a FUSE server's response. The server's end does.
	mount, stopped := p.mount, make(chan struct{})
	keepMount := context.AfterFunc(ctx, func() {
		mount.stop()
		close(stopped)
	})

	err = work(ctx)
	if err == nil && !isMountPoint(p.mountPoint()) { // work has then used the local disk
		err = fmt.Errorf("its mount has ended; it said:\n%s", tail(p.log(), 15))
	}
	if !keepMount() {
		<-stopped
		return context.Cause(ctx)
	}
	return err
}

func (p *peer) close() error {
	err := p.unmount()
	p.servers.stop()
	return err
}

// run starts the script on a host, with a verb, the servers' address and further arguments.
func (p *peer) run(host *link.Host, verb string, args ...string) (*group, error) {
	log, err := os.OpenFile(p.log(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own copy

	cmd := exec.Command(p.script, append([]string{verb, p.address}, args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if host == nil {
		err = cmd.Start()
	} else {
		err = host.Do(cmd.Start)
	}
	if err != nil {
		return nil, err
	}

	g := &group{id: cmd.Process.Pid, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // await reports an early exit
		close(g.exited)
	}()
	return g, nil
}

// await waits until g is ready.
func (p *peer) await(ctx context.Context, g *group, ready func() bool) error {
	for began := time.Now(); !ready(); {
		select {
		case <-g.exited:
			return fmt.Errorf("%s has ended before it was ready; it said:\n%s", p.script, tail(p.log(), 15))
		default:
		}
		if time.Since(began) > startTimeout {
			return fmt.Errorf("%s was not ready after %v; it said:\n%s", p.script, startTimeout, tail(p.log(), 15))
		}
		if err := fs.Sleep(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// A group is a process with its children.
type group struct {
	id     int
	exited chan struct{} // closed when the first process is gone
}

// peerStopTimeout is how long a peer may take to exit by itself, and again after SIGTERM.
const peerStopTimeout = 2 * time.Second

// stop ends the group. It may be called on nil.
func (g *group) stop() {
	if g == nil {
		return
	}
	for _, signal := range []unix.Signal{unix.SIGTERM, unix.SIGKILL} {
		select {
		case <-g.exited:
		case <-time.After(peerStopTimeout):
		}
		_ = unix.Kill(-g.id, signal) // it fails if all have exited
	}
	<-g.exited
}
