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

// mountOf is what n reports of another node's mount, or nil. A status has no mounts at all when the
// leader does not answer at once, so it waits for one that has n's own.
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
		if mounts = n.status().Mounts; find(n) == nil {
			return fmt.Errorf("%+v", mounts)
		}
		return nil
	})
	return find(other)
}

// TestMountsAreSeen: every node tells which machine's mount does not answer, and says so to people.
func TestMountsAreSeen(t *testing.T) {
	t.Parallel()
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
	if out := b.ok("status"); !regexp.MustCompile(regexp.QuoteMeta(m.mnt) + " +SILENT for ").MatchString(out) {
		t.Errorf("the status does not tell of it:\n%s", out)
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

// TestLeaderStops: the node that leads hands that over when it is told to end, and says that its mount has ended too. So nobody waits for what is not there.
func TestLeaderStops(t *testing.T) {
	t.Parallel()
	nodes := company(t, testkit.Addr(t))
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
