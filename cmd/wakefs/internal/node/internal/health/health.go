// Package health implements a node's readiness and liveness probes.
//
// Readiness (/readyz) says whether the node can serve requests now. Liveness (/healthz) says
// whether a restart would help. A restart does not bring back a lost quorum, so liveness ignores
// other nodes. Every check returns within two seconds, even if the mount or the metadata hangs.
package health

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// Options configure a Checker. It calls the functions only after MarkStarted.
type Options struct {
	MountPoint string                      // empty if the node has no mount
	CheckMount func() error                // if set, it replaces the request to the mount
	Ping       func(context.Context) error // makes a request to the metadata leader
	ReplicaErr func() error                // returns why the node's own replica stopped, or nil
	Following  func() error                // returns why it does not follow the log now, or nil
}

// A Checker knows the phase of a node and probes its parts. It is safe for concurrent use.
type Checker struct {
	o        Options
	started  atomic.Bool
	stopping atomic.Bool
	waits    atomic.Pointer[string] // what the start is waiting for; nil if unknown
	metadata probe
	mount    probe
}

// New returns the Checker of a node that is starting.
func New(o Options) *Checker { return &Checker{o: o} }

// SetWaiting records what the node's start is waiting for.
func (h *Checker) SetWaiting(what string) { h.waits.Store(&what) }

// MarkStarted records that all parts of the node are open.
func (h *Checker) MarkStarted() { h.started.Store(true) }

// Started reports whether MarkStarted has been called.
func (h *Checker) Started() bool { return h.started.Load() }

// MarkStopping records that the node is shutting down.
func (h *Checker) MarkStopping() { h.stopping.Store(true) }

// timeout bounds a health check. Supervisors such as container engines do not wait much longer.
const timeout = 2 * time.Second

// The names of the checks.
const (
	checkNode     = "node"
	checkMetadata = "metadata"
	checkMount    = "mount"
	checkReplica  = "replica"
)

// Check probes the node, the metadata, the mount and the node's own replica in that order, and
// stops at the first failure.
func (h *Checker) Check(ctx context.Context) admin.Health {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var a admin.Health
	add := func(name string, err error) bool {
		c := admin.Check{Name: name, OK: err == nil}
		if err != nil {
			c.Reason = err.Error()
		}
		a.Checks = append(a.Checks, c)
		return c.OK
	}
	a.Ready = add(checkNode, h.serving()) &&
		add(checkMetadata, h.probeMetadata(ctx)) &&
		(h.o.MountPoint == "" || add(checkMount, h.mount.run(ctx, h.statMount, "the mount does not respond"))) &&
		add(checkReplica, h.o.Following())
	return a
}

// Serves reports whether the node serves requests. It does while only its own replica has failed,
// because they go to the leader.
func Serves(a *admin.Health) bool { return a.Ready || a.Checks[len(a.Checks)-1].Name == checkReplica }

func (h *Checker) probeMetadata(ctx context.Context) error {
	err := h.metadata.run(ctx, h.pingMetadata,
		"no leader responds: the cluster has no quorum, or this node is partitioned from it")
	if own := h.o.Following(); err != nil && own != nil && !errors.Is(err, own) {
		return fmt.Errorf("%w; %w", err, own)
	}
	return err
}

func (h *Checker) serving() error {
	switch {
	case h.stopping.Load():
		return errors.New("the node is stopping")
	case !h.Started() && h.waits.Load() != nil:
		return errors.New("the node is starting and is waiting for " + *h.waits.Load())
	case !h.Started():
		return errors.New("the node is starting; its log shows whether it is waiting for something")
	}
	return nil
}

func (h *Checker) pingMetadata() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return h.o.Ping(ctx)
}

// ReplicaErr returns the error that stopped the node's own replica until a restart, or nil.
func (h *Checker) ReplicaErr() error {
	if !h.Started() || h.stopping.Load() {
		return nil
	}
	return h.o.ReplicaErr()
}

func (h *Checker) statMount() error {
	if h.o.CheckMount != nil {
		return h.o.CheckMount()
	}
	var st unix.Statfs_t
	if err := unix.Statfs(h.o.MountPoint, &st); err != nil {
		return fmt.Errorf("%s: %w", h.o.MountPoint, err)
	}
	if st.Type != unix.FUSE_SUPER_MAGIC {
		return fmt.Errorf("%s is no longer mounted", h.o.MountPoint)
	}
	return nil
}
