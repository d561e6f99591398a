package main

import (
	"context"
	"errors"
	"fmt"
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

// A networkPeer is another file system in the step network. A script runs it; see README.md.
type networkPeer struct {
	name   string
	script string
	dir    string // holds its data, its cache, its mount point and its log
	server *link.Host
	client *link.Host

	servers, mount *group // nil unless they run
}

// startPeer starts the servers and the mount of a peer. It returns the peer even on error.
func startPeer(ctx context.Context, script, parent string, net *link.Network) (*networkPeer, error) {
	name := strings.TrimSuffix(filepath.Base(script), filepath.Ext(script))
	p := &networkPeer{
		name: name, script: script, dir: filepath.Join(parent, name), server: net.Servers[0], client: net.Clients[0],
	}
	data := filepath.Join(p.dir, "data")
	if err := errors.Join(os.MkdirAll(data, 0o755), os.MkdirAll(p.mountPoint(), 0o755)); err != nil {
		return p, err
	}

	var err error
	if p.servers, err = p.start(p.server, "serve", data); err != nil {
		return p, err
	}
	ready := func() bool {
		_, err := os.Stat(filepath.Join(data, "ready"))
		return err == nil
	}
	if err := p.await(ctx, p.servers, ready); err != nil {
		return p, err
	}
	return p, p.remount(ctx, false)
}

func (p *networkPeer) mountPoint() string { return filepath.Join(p.dir, "mnt") }

func (p *networkPeer) log() string { return filepath.Join(p.dir, "log") }

// remount starts a new mount, with an empty cache folder unless keepCache is set.
func (p *networkPeer) remount(ctx context.Context, keepCache bool) error {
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
	if p.mount, err = p.start(p.client, "mount", cache, p.mountPoint()); err != nil {
		return err
	}
	return p.await(ctx, p.mount, func() bool { return isMountPoint(p.mountPoint()) })
}

func (p *networkPeer) unmount() (err error) {
	if isMountPoint(p.mountPoint()) {
		err = unix.Unmount(p.mountPoint(), unix.MNT_DETACH)
	}
	p.mount.stop()
	p.mount = nil
	return err
}

func (p *networkPeer) close() error {
	err := p.unmount()
	p.servers.stop()
	return err
}

// start runs the script on a host, with a verb, the servers' address and further arguments.
func (p *networkPeer) start(host *link.Host, verb string, args ...string) (*group, error) {
	log, err := os.OpenFile(p.log(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close() // the process has its own copy

	cmd := exec.Command(p.script, append([]string{verb, p.server.Addr}, args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := host.Do(cmd.Start); err != nil {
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
func (p *networkPeer) await(ctx context.Context, g *group, ready func() bool) error {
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
