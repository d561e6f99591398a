package raftlog

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// TestConfigTracker checks that another voter counts as soon as its configuration is being written,
// and stops counting if the write fails.
func TestConfigTracker(t *testing.T) {
	d, err := disk.MakeReal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	one := raft.Configuration{Servers: []raft.Server{{ID: "a"}}}
	two := raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}}}
	c := openConfigTracker(&datadir.Dir{FS: d}, "a")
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
	want("a second voter is being written", false)
	c.committed(1, one)
	want("an older configuration is committed", false)
	if again := openConfigTracker(&datadir.Dir{FS: d}, "a"); again.soleVoter.Load() {
		t.Error("after a restart it counts as the only voter")
	}
	c.truncated(5)
	if err := c.elected(one); err != nil {
		t.Fatal(err)
	}
	want("the entry was not written", true)
	if again := openConfigTracker(&datadir.Dir{FS: d}, "a"); !again.soleVoter.Load() {
		t.Error("after another restart it does not count as the only voter")
	}
	if err := c.storing(6, two); err != nil {
		t.Fatal(err)
	}
	if err := c.storing(7, one); err != nil {
		t.Fatal(err)
	}
	want("the removal of the second voter is not committed yet", false)
	c.committed(7, one)
	want("the removal is committed", true)
}

// TestReceivedConfiguration checks that a member learns the voters from a snapshot alone.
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
	c := openConfigTracker(&datadir.Dir{FS: d}, "b")
	s.OnReceive = c.committed
	conf := raft.Configuration{Servers: []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "d"}}}
	sink, err := s.Create(1, 9, 1, conf, 7, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := raftsnap.WriteStream(sink, nil, 9, raftsnap.Newest); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if c.soleVoter.Load() || len(c.lease.voters) != 3 {
		t.Errorf("alone %v, voters %v", c.soleVoter.Load(), c.lease.voters)
	}
}
