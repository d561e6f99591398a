package testcluster

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
)

// Two users and a group.
const Ada, Bob, Staff = 1001, 1002, 50

// A World is the file system as a function sees it.
type World struct {
	*wake.Context
	T      *testing.T
	Lchown func(name string, uid, gid uint32) error
}

// WorldOf begins a call of a function of owner.
func (c *Cluster) WorldOf(owner fs.Cred) (World, *host.Host) {
	h := host.New(c.T.Context(), c.Meta, c.Stripes, c.Clock, &fs.Trigger{Name: "test", Owner: owner}, nil, 0)
	return WorldOn(c.T, h), h
}

// WorldOn returns the World of a call that has begun. Its programs succeed at once.
func WorldOn(t *testing.T, h *host.Host) World {
	rest := waketest.NewHost(nil, nil)
	rest.Run = func(*wake.Cmd) int { return 0 }
	whole := callHost{h, nodeServices{rest, rest, rest, rest, rest, rest, rest}}
	return World{wake.NewContext(whole, wake.Invocation{Budget: waketest.Budget}), t, h.Lchown}
}

// callHost is a wake.Host with the files of a cluster, and without a Runner.
type callHost struct {
	*host.Host
	nodeServices
}

// nodeServices are the parts of a wake.Host that a host.Host leaves to its Runner.
type nodeServices struct {
	wake.Commands
	wake.Metered
	wake.Monitor
	wake.Postponer
	wake.ProblemSetter
	wake.Rejecter
	jobs
}

type jobs interface {
	Unit(file string, skip []string) (own, sources []string, err error)
	Failure() string
}

// AsRoot commits what build does.
func (c *Cluster) AsRoot(build func(w World, h *host.Host)) {
	c.T.Helper()
	w, h := c.WorldOf(fs.Cred{})
	build(w, h)
	_, err := c.Meta.Propose(c.T.Context(), h.Tx(), fs.Committed)
	must(c.T, err)
}

// MakeFolder makes a directory and its parents.
func (w World) MakeFolder(name string, uid, gid uint32, mode iofs.FileMode) {
	w.T.Helper()
	must(w.T, errors.Join(w.MkdirAll(name), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

// MakeFile makes a file that contains its name.
func (w World) MakeFile(name string, uid, gid uint32, mode iofs.FileMode) {
	w.T.Helper()
	must(w.T, errors.Join(w.WriteFile(name, []byte(name)), w.Chown(name, uid, gid), w.Chmod(name, mode)))
}

// SymlinkOf makes a symbolic link that belongs to a user.
func (w World) SymlinkOf(target, name string, uid uint32) {
	w.T.Helper()
	must(w.T, errors.Join(w.Symlink(target, name), w.Lchown(name, uid, uid)))
}

// Describe returns "uid:gid mode content".
func (w World) Describe(name string) string {
	w.T.Helper()
	info, err := w.Lstat(name)
	must(w.T, err)
	data, err := w.ReadFile(name)
	must(w.T, err)
	return fmt.Sprintf("%d:%d %o %s", info.UID(), info.GID(), info.Mode(), data)
}

// Homes makes a private folder of root, and a public one of Ada, each with a file.
func (w World) Homes() {
	w.MakeFolder("/private", 0, 0, 0o700)
	w.MakeFile("/private/key", 0, 0, 0o600)
	w.MakeFolder("/ada", Ada, Ada, 0o755)
	w.MakeFile("/ada/own", Ada, Ada, 0o644)
}

// ACLOf encodes an ACL that names bob.
func ACLOf(named, group, mask, other uint16) []byte {
	return acl.List{
		{Tag: acl.Owner, Perm: 7}, {Tag: acl.NamedUser, Perm: named, ID: Bob}, {Tag: acl.OwningGroup, Perm: group},
		{Tag: acl.Mask, Perm: mask}, {Tag: acl.Other, Perm: other},
	}.Bytes()
}
