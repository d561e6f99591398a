package meta

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// TestLogRetention: who is alone keeps nothing, others' members get what they will ask for, and nobody fills the disk.
func TestLogRetention(t *testing.T) {
	const all = ^uint64(0)
	l := &raftLog{n: &Node{opts: Options{RetainBytes: 160}}, members: &configTracker{}, transport: &transport{maxSilence: time.Hour, followers: map[raft.ServerID]*follower{}}}
	l.tail.grain = 160 / tailMarks
	want := func(what string, last uint64) {
		t.Helper()
		if got := l.lastUnneeded(); got != last {
			t.Errorf("%s: entries up to %d may go, not %d", what, got, last)
		}
	}
	for i := uint64(1); i <= 100; i++ {
		l.tail.add(i, 10)
	}
	want("members that are away", 84) // 16 entries stay
	l.members.soleMember.Store(true)
	want("alone", all)
	l.members.soleMember.Store(false)
	l.transport.updateFollower("b", func(f *follower) { f.lastResponse, f.lastIndex = time.Now(), 50 })
	want("a member that is behind", 50)
	l.transport.updateFollower("c", func(f *follower) { f.sendingSnapshot = 30 })
	want("a member that is being sent a snapshot", 30)
	l.transport.updateFollower("d", func(f *follower) { f.lastIndex = 2 })
	want("a member that was never heard", 30)
	for i := uint64(101); i <= 1000; i++ {
		l.tail.add(i, 10)
	}
	want("a member that is too far behind", 744) // 16 times 16 stay
	l.lowSpace.Store(true)
	want("a disk that is nearly full", all)
}

// TestConfigTracker: others count from when a configuration is written, and no longer when it could not be.
func TestConfigTracker(t *testing.T) {
	d, err := disk.MakeReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	one := raft.Configuration{Servers: []raft.Server{{ID: "a"}}}
	two := raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}}}
	c := openConfigTracker(d, "a")
	want := func(what string, alone bool) {
		t.Helper()
		if c.soleVoter.Load() != alone {
			t.Errorf("%s: alone %v", what, !alone)
		}
	}
	c.committed(1, one)
	want("at first", true)
	if err := c.storing(5, two); err != nil {
		t.Fatal(err)
	}
	want("another votes as soon as it is written", false)
	c.committed(1, one)
	want("an older configuration is committed", false)
	if again := openConfigTracker(d, "a"); again.soleVoter.Load() {
		t.Error("after a restart it believes to be alone")
	}
	c.truncated(5)
	if err := c.elected(one); err != nil {
		t.Fatal(err)
	}
	want("the entry was not written", true)
	if again := openConfigTracker(d, "a"); !again.soleVoter.Load() {
		t.Error("after another restart it believes to have company")
	}
	if err := c.storing(6, two); err != nil {
		t.Fatal(err)
	}
	if err := c.storing(7, one); err != nil {
		t.Fatal(err)
	}
	want("the other one votes until it is committed that it does not", false)
	c.committed(7, one)
	want("then", true)
}

// length is how many bytes were written since the node was opened.
func (t *logTail) length() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.total
}

// TestReceivedConfiguration: who votes may be known from a snapshot alone.
func TestReceivedConfiguration(t *testing.T) {
	d, err := disk.MakeReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s, err := raftsnap.NewStore(d, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	c := openConfigTracker(d, "b")
	s.OnReceive = c.committed
	conf := raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "d"}}}
	sink, err := s.Create(1, 9, 1, conf, 7, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := raftsnap.WriteStream(sink, nil, 9); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if c.soleVoter.Load() || len(c.lease.voters) != 3 {
		t.Errorf("alone %v, voters %v", c.soleVoter.Load(), c.lease.voters)
	}
}
