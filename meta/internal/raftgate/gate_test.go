package raftgate

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// member plays the transport and the host of a Gate.
type member struct {
	raft.Transport
	requests  chan raft.RPC
	heartbeat func(raft.RPC)
	follows   atomic.Uint64
	admitting chan struct{} // if not nil, Admit waits for it
}

func (m *member) Consumer() <-chan raft.RPC            { return m.requests }
func (m *member) SetHeartbeatHandler(f func(raft.RPC)) { m.heartbeat = f }
func (m *member) Follows(term uint64) bool             { return m.follows.Load() == term }

func (m *member) Admit(*raft.RPC) bool {
	if m.admitting != nil {
		<-m.admitting
	}
	return true
}

func request(term uint64, entries int) (raft.RPC, chan raft.RPCResponse) {
	response := make(chan raft.RPCResponse, 1)
	q := &raft.AppendEntriesRequest{Term: term, Entries: make([]*raft.Log, entries)}
	return raft.RPC{Command: q, RespChan: response}, response
}

func TestHeartbeatBypassesMainLoopOnlyIfHarmless(t *testing.T) {
	for _, c := range []struct {
		name                   string
		writing, follows, beat uint64 // terms; writing 0: the main loop is idle
		bypasses               bool
	}{
		{"main loop idle", 0, 5, 5, false},
		{"same leader", 5, 5, 5, true},
		{"former leader", 5, 5, 4, true},
		{"new leader", 5, 5, 6, false},
		{"term not adopted yet", 6, 5, 6, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &member{requests: make(chan raft.RPC)}
				m.follows.Store(c.follows)
				g := New(m, m)
				defer g.Close()
				g.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(nil, nil) })

				write, written := request(c.writing, 1)
				if c.writing > 0 {
					m.requests <- write
					write = <-g.Consumer()
				}
				beat, responded := request(c.beat, 0)
				go m.heartbeat(beat)
				synctest.Wait()
				if bypassed := len(responded) == 1; bypassed != c.bypasses {
					t.Errorf("handled outside the main loop: %v, want %v", bypassed, c.bypasses)
				}
				if c.writing > 0 {
					write.Respond(nil, nil)
					<-written
				}
				if len(responded) == 0 && (<-g.Consumer()).Command != beat.Command {
					t.Error("the main loop did not get the heartbeat")
				}
			})
		})
	}
}

// TestWaitOutlastsHost checks that Wait blocks while Admit runs. The host closes its log after
// Wait, and Admit reads the log.
func TestWaitOutlastsHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{requests: make(chan raft.RPC), admitting: make(chan struct{})}
		g := New(m, m)
		rpc, _ := request(1, 1)
		m.requests <- rpc
		g.Close()
		var ended atomic.Bool
		go func() {
			g.Wait()
			ended.Store(true)
		}()
		synctest.Wait()
		if ended.Load() {
			t.Error("Wait has returned while the host is being called")
		}
		close(m.admitting)
		synctest.Wait()
		if !ended.Load() {
			t.Error("Wait does not return")
		}
	})
}

// TestHeartbeatDoesNotWaitForHost: Admit may compare a large entry with the one on the disk.
func TestHeartbeatDoesNotWaitForHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{requests: make(chan raft.RPC), admitting: make(chan struct{})}
		g := New(m, m)
		defer g.Close()
		defer close(m.admitting)
		write, _ := request(1, 1)
		m.requests <- write

		beat, _ := request(1, 0)
		go m.heartbeat(beat)
		synctest.Wait()
		select {
		case <-g.Consumer():
		default:
			t.Error("the main loop did not get the heartbeat")
		}
	})
}
