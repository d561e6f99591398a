package raftlog

import (
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// A member responds to a raft snapshot only when it has stored and restored it, which takes dozens
// of fsyncs. On a slow or busy machine that can take any time, and an attempt that times out starts
// over. So a snapshot has a connection of its own, with a long timeout that doubles whenever it
// was too short. Whether the member is alive shows in its responses to heartbeats.
const (
	installTimeout = time.Minute      // at the first attempt
	installSilence = 10 * time.Second // without a response to a heartbeat, an attempt is abandoned
)

// InstallSnapshot implements raft.Transport. The log after the snapshot is retained until the
// member has the snapshot.
func (t *transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	var timeout time.Duration
	t.updateFollower(id, func(f *follower) {
		f.sendingSnapshot = req.LastLogIndex
		timeout = installTimeout << f.slowInstalls
	})
	to = t.address(id, to)
	if t.layer != nil {
		ended := make(chan struct{})
		defer close(ended)
		var forget func()
		to, forget = t.layer.dedicate(to, func(c net.Conn) {
			if adjustable, ok := c.(interface{ SetTimeout(time.Duration) }); ok {
				adjustable.SetTimeout(timeout)
			}
			go t.closeWhenSilent(id, c, ended)
		})
		defer forget()
	}
	began := time.Now()
	err := t.Transport.InstallSnapshot(id, to, req, resp, data)
	t.updateFollower(id, func(f *follower) {
		f.sendingSnapshot = 0
		switch {
		case err == nil && resp.Success:
			f.lastIndex, f.slowInstalls = max(f.lastIndex, req.LastLogIndex), 0
		case time.Since(began) >= timeout:
			f.slowInstalls++
		}
	})
	return err
}

// closeWhenSilent closes c if the member stops responding before ended is closed. That also
// happens when this node no longer leads, since it then sends no heartbeats.
func (t *transport) closeWhenSilent(id raft.ServerID, c net.Conn, ended <-chan struct{}) {
	for wait := installSilence; wait > 0; {
		select {
		case <-ended:
			return
		case <-time.After(wait):
		}
		f, _ := t.follower(id)
		wait = time.Until(f.lastResponse.Add(installSilence))
	}
	_ = c.Close() // InstallSnapshot reports the error
}
