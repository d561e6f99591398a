package dispatch

import (
	"context"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// adasAccount is Accounts in which only ada has one.
type adasAccount struct {
	registry.NoAccounts
	mu   sync.Mutex
	cred fs.Cred
}

func (a *adasAccount) set(gid uint32, groups ...uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cred = fs.Cred{UID: ada, GID: gid, Groups: groups}
}

func (a *adasAccount) Identity(_ context.Context, uid uint32) (*fs.Cred, bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if uid != ada {
		return nil, false, nil
	}
	return new(a.cred), a.cred.GID == ada, nil
}

// withAccount gives ada an account, in the given groups besides her own.
func (c *cluster) withAccount(groups ...uint32) *adasAccount {
	a := new(adasAccount)
	a.set(ada, groups...)
	c.d.o.Accounts = a
	return a
}

// No deployer runs, so the registration keeps the group.
func TestCallLacksGroupThatUserHasLeft(t *testing.T) {
	c := newCluster(t)
	account := c.withAccount(staff)
	c.AsRoot(func(w testcluster.World, _ *host.Host) {
		makeTeamFolder(w, "/team")
		w.MakeFile("/team/f", 0, staff, 0o660)
	})
	files := map[string]string{"f.go": `//wake:on arrive /team/*
package main
import "github.com/wakefs/wakefs/triggers/wake"
func Handle(c *wake.Context, e wake.Event) error { _, err := c.ReadFile(e.Path); return err }`}
	prog, err := script.Compile("f", files)
	must(t, err)
	owner := fs.Cred{UID: ada, GID: staff, Groups: []uint32{ada, staff}}
	call := func() string {
		e, err := c.d.PreviewDraft(t.Context(), "f", files, prog, owner, fs.Event{Type: fs.EventArrive, Path: "/team/f"})
		must(t, err)
		return e.Result
	}
	if got := call(); got != "done" {
		t.Errorf("the call of a member has %s", got)
	}
	running := &run.LiveHost{RunsAs: owner}
	if c.d.local.Overtaken(t.Context(), running, nil) {
		t.Error("the running call of a member is stopped")
	}
	account.set(ada)
	if got := call(); got != "failed" {
		t.Errorf("the call of a former member is %s", got)
	}
	if !c.d.local.Overtaken(t.Context(), running, nil) {
		t.Error("the running call of a former member goes on")
	}
}
