package raftlog

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

// appliedHost is a Host that can only report its applied index.
type appliedHost struct {
	Host
	applied uint64
}

func (h appliedHost) Applied() uint64 { return h.applied }

// memLogOf returns a Log with a snapshot up to covered, and entries of term 2 from first to last.
func memLogOf(t *testing.T, covered, first, last uint64) *Log {
	t.Helper()
	snaps, err := raftsnap.NewStore(disk.NewMem(), "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	if covered > 0 {
		sink, err := snaps.Create(raft.SnapshotVersionMax, covered, 2, raft.Configuration{}, 1, nil)
		if err != nil || sink.Close() != nil {
			t.Fatal(err)
		}
	}
	log, err := wal.Open(disk.NewMem(), wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	for i := max(first, 1); i <= last; i++ {
		if err := log.Write([]*raft.Log{{Index: i, Term: 2}}); err != nil {
			t.Fatal(err)
		}
	}
	return &Log{dir: &datadir.Dir{}, wal: log, snaps: snaps}
}

// TestSnapshotNeverDropsAcknowledgedEntries delivers snapshots late, as from a leader that has
// timed out on them.
func TestSnapshotNeverDropsAcknowledgedEntries(t *testing.T) {
	for _, c := range []struct {
		name                 string
		covered, first, last uint64 // this node's snapshot and log
		index, term          uint64 // the leader's snapshot
		want                 string
	}{
		{"a new member", 0, 0, 0, 10, 2, "installed"},
		{"the log ends before", 3, 4, 9, 10, 2, "installed"},
		{"the log ends with it", 3, 4, 10, 10, 2, "installed"},
		{"the log continues", 3, 4, 11, 10, 2, "acknowledged"},
		{"the log continues with a deposed leader's entries", 3, 4, 11, 10, 3, "installed"},
		{"the same snapshot again", 10, 0, 0, 10, 2, "installed"},
		{"the same snapshot again, after entries", 10, 11, 12, 10, 2, "acknowledged"},
		{"an older one", 11, 0, 0, 10, 2, "refused"},
	} {
		a := &admission{l: memLogOf(t, c.covered, c.first, c.last)}
		response := make(chan raft.RPCResponse, 1)
		q := &raft.InstallSnapshotRequest{Term: 3, LastLogIndex: c.index, LastLogTerm: c.term}
		got := "installed"
		if !a.Admit(&raft.RPC{Command: q, Reader: strings.NewReader("state"), RespChan: response}) {
			got = "refused"
			if r := <-response; r.Error == nil && r.Response.(*raft.InstallSnapshotResponse).Success {
				got = "acknowledged"
			}
		}
		if got != c.want {
			t.Errorf("%s: the snapshot is %s, want %s", c.name, got, c.want)
		}
	}
}

// TestLogMayBeginAfterSnapshot covers snapshots that end with entries that never reach the store.
func TestLogMayBeginAfterSnapshot(t *testing.T) {
	for first, gap := range map[uint64]bool{9: false, 11: false, 12: true} {
		l := memLogOf(t, 10, first, 20)
		l.host = appliedHost{applied: 8}
		if err := l.checkGap(); (err != nil) != gap {
			t.Errorf("a log from %d on: %v", first, err)
		}
	}
}
