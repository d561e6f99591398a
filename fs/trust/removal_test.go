package trust

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// TestOnlyRecordProvesRemoval tells a removed node from one that the member list has forgotten.
func TestOnlyRecordProvesRemoval(t *testing.T) {
	n := startNode(t, t.TempDir())
	join := func() *Authority {
		token, _, err := n.Token(t.Context(), fs.NodeMember, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		dir := disk.NewMem()
		id, err := JoinNode(t.Context(), dir, n.addr, token, "box", func() error { return nil })
		if err != nil {
			t.Fatal(err)
		}
		a, err := Open(dir, id, nil, time.Now)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	member, forgotten, removed := join(), join(), join()
	forget := &fs.Tx{Ops: []fs.Op{&fs.DropMember{ID: forgotten.node}}}
	if _, err := n.registry().Propose(t.Context(), forget, fs.Committed); err != nil {
		t.Fatal(err)
	}
	if err := n.Revoke(t.Context(), removed.node); err != nil {
		t.Fatal(err)
	}
	for name, a := range map[string]*Authority{"member": member, "forgotten": forgotten, "removed": removed} {
		got, err := a.RemovedAt(t.Context(), n.addr)
		if err != nil || got != (a == removed) {
			t.Errorf("%s: removed is %v, %v", name, got, err)
		}
	}
}
