package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// mountOf returns what n reports about another node's mount, or nil. A status has no mounts if the
// leader does not respond at once, so it waits for one that has n's own.
func (n *testNode) mountOf(other *testNode) *admin.Mount {
	n.t.Helper()
	var mounts []admin.Mount
	find := func(of *testNode) *admin.Mount {
		for _, m := range mounts {
			if strings.HasSuffix(m.Name, ":"+of.mnt) {
				return &m
			}
		}
		return nil
	}
	n.eventually("the status lists the mounts", func() error {
		mounts = n.status().Mounts
		if find(n) == nil {
			return fmt.Errorf("%+v", mounts)
		}
		return nil
	})
	return find(other)
}

// TestMountsAreSeen checks that every node reports an unresponsive mount, in JSON and in text.
func TestMountsAreSeen(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at)
	m := a.mount()
	is := func(state string) {
		t.Helper()
		for _, n := range []*testNode{a, b} {
			n.eventually("the mount is "+state, func() error {
				if row := n.mountOf(m); row == nil || row.State != state {
					return fmt.Errorf("%+v", row)
				}
				return nil
			})
		}
	}
	is(admin.MountOK)
	if err := m.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	is(admin.MountSilent)
	if out := b.printedStatus(); !regexp.MustCompile(regexp.QuoteMeta(m.mnt) + " +SILENT for ").MatchString(out) {
		t.Errorf("the status does not show it:\n%s", out)
	}
	if err := m.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	is(admin.MountOK)
	m.stop()
	if row := b.mountOf(m); row != nil {
		t.Errorf("it was unmounted, and is still there: %+v", row)
	}
	b.stop()
	a.stop()
}

// TestLeaderStops checks that a stopping leader transfers leadership and closes its mount's
// session, so that no change waits for it.
func TestLeaderStops(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	leader := nodes[0].leader(nodes[:]...)
	others := without(nodes[:], leader)
	other := others[0]
	if other.mountOf(leader) == nil {
		t.Fatal("the others do not know the leader's mount")
	}
	leader.stop()
	other.leader(others...)
	if row := other.mountOf(leader); row != nil {
		t.Errorf("the others still wait for its mount: %+v", row)
	}
	others[1].stop()
	other.stop()
}
