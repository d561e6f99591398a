package raftlog

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestLogRetention checks that a single member retains nothing, that lagging members get what they
// need, and that retention never fills the disk.
func TestLogRetention(t *testing.T) {
	const all = ^uint64(0)
	l := &Log{
		cfg: Config{RetainBytes: 160}, members: &configTracker{},
		transport: &transport{maxSilence: time.Hour, followers: map[raft.ServerID]*follower{}},
	}
	l.tail.grain = 160 / tailMarks
	want := func(what string, last uint64) {
		t.Helper()
		if got := l.lastUnneeded(); got != last {
			t.Errorf("%s: entries up to %d may be deleted, want %d", what, got, last)
		}
	}
	for i := uint64(1); i <= 100; i++ {
		l.tail.add(i, 10)
	}
	want("unreachable members", 84) // 16 entries are retained
	l.members.soleMember.Store(true)
	want("alone", all)
	l.members.soleMember.Store(false)
	l.transport.updateFollower("b", func(f *follower) { f.lastResponse, f.lastIndex = time.Now(), 50 })
	want("a member that is behind", 50)
	l.transport.updateFollower("c", func(f *follower) { f.sendingSnapshot = 30 })
	want("a member that is being sent a snapshot", 30)
	l.transport.updateFollower("d", func(f *follower) { f.lastIndex = 2 })
	want("a member that never responded", 30)
	for i := uint64(101); i <= 1000; i++ {
		l.tail.add(i, 10)
	}
	want("a member that is too far behind", 744) // 16 × 16 are retained
	l.lowSpace.Store(true)
	want("a disk that is nearly full", all)
}

func TestRetentionOfLargeEntries(t *testing.T) {
	l := &Log{
		cfg: Config{Retention: 64, RetainBytes: 160}, spaceStep: 20,
		transport: &transport{maxSilence: time.Hour, followers: map[raft.ServerID]*follower{}},
	}
	for i := uint64(1); i <= 100; i++ {
		l.tail.add(i, 10)
	}
	for _, c := range []struct {
		lowSpace          bool
		end, member, want uint64
	}{
		{false, 10, 10, 0},
		{false, 100, 100, 36},
		{true, 100, 100, 98},
		{true, 100, 94, 93},
		{true, 100, 50, 98},
	} {
		l.lowSpace.Store(c.lowSpace)
		l.transport.updateFollower("b", func(f *follower) {
			f.lastResponse, f.lastIndex = time.Now(), c.member
		})
		if got := l.beforeRetention(c.end); got != c.want {
			t.Errorf("%+v: entries up to %d may be deleted", c, got)
		}
	}
}

func TestRetentionIsLimitedInBytes(t *testing.T) {
	l := &Log{cfg: Config{Retention: 64, RetainBytes: 10}}
	for i := uint64(1); i <= 100; i++ {
		l.tail.add(i, 40)
	}
	if got := l.beforeRetention(100); got != 96 {
		t.Errorf("entries up to %d may be deleted, and 160 bytes are four entries", got)
	}
}
