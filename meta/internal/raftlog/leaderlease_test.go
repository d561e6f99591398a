package raftlog

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestLeaderLease checks that a lease counts from when a quorum's requests were sent, and only for
// the current term and voters.
func TestLeaderLease(t *testing.T) {
	voters := func(names ...raft.ServerID) (c raft.Configuration) {
		for _, n := range names {
			c.Servers = append(c.Servers, raft.Server{ID: n})
		}
		c.Servers = append(c.Servers, raft.Server{ID: "copy", Suffrage: raft.Nonvoter})
		return c
	}
	l := &leaderLease{length: time.Hour, self: "a"}
	want := func(what string, valid bool) {
		t.Helper()
		if l.valid() != valid {
			t.Errorf("%s: the lease is valid: %v", what, !valid)
		}
	}
	now, old := time.Now(), time.Now().Add(-2*time.Hour)
	l.configure(voters("a", "b", "c", "d", "e"))
	l.setTerm(7)
	want("no acknowledgement", false)
	l.acknowledge("b", 7, now)
	l.acknowledge("copy", 7, now)
	want("two of five", false)
	l.acknowledge("c", 7, old)
	want("the third request was sent long ago", false)
	l.acknowledge("c", 6, now)
	want("the third acknowledgement is from an earlier term", false)
	l.acknowledge("c", 7, now)
	want("three of five", true)
	l.configure(voters("a", "b", "c", "d"))
	want("other voters", false)
	l.acknowledge("b", 7, now)
	want("three of four", true)
	l.setTerm(8)
	want("another term", false)
	l.acknowledge("b", 7, now)
	l.acknowledge("c", 7, now)
	want("acknowledgements from the previous term", false)
	l.acknowledge("b", 8, now)
	l.acknowledge("c", 8, now)
	want("three of four again", true)
	l.waive()
	want("a transfer has begun", false)
	l.acknowledge("b", 8, now)
	l.acknowledge("c", 8, now)
	want("acknowledgements during the transfer", false)
	l.setTerm(9)
	l.acknowledge("b", 9, now)
	l.acknowledge("c", 9, now)
	want("the next term", true)
	l.configure(voters("b", "c", "d"))
	l.acknowledge("b", 9, now)
	l.acknowledge("c", 9, now)
	want("this node has no vote", false)
}
