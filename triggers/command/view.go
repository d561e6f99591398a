package command

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/wake"
)

// view serves a Host to the kernel as the root directory of one sandbox. Its fields are
// guarded by call.Lock. The function waits while its program runs, so the kernel may cache
// everything for good, write back lazily and keep locks to itself; see claimer.
type view struct {
	fuse.RawFileSystem
	call        Call // without a Host, the view has nothing but the sandbox's mount points
	scope       *scope
	from        []string   // see wake.Cmd.From
	owner       fuse.Owner // of files, for the program; the Host checks the real permissions
	fail        func(error)
	mayHoldLock func(pid uint32) bool
	procLink    func(pid uint32, name string) string
	lineage     func(thread int) (process, parent int)
	started     time.Time

	nodes     []*node // see node; the ops budget bounds their number
	ids       nodeIDs
	byIno     map[uint64]*node
	listings  map[uint64]*listing // by file handle
	handles   uint64              // the last one given out
	open      int                 // files that are open in the Host
	writers   int                 // those among them that are open for writing
	parked    []*node             // those among the writers that the program has closed, oldest first
	hidden    []string            // paths outside the scope that the program looked for
	misses    misses
	layers    *overlay.Layers
	guards    *overlay.Guards
	typed     *typed          // nil unless the program is a command line
	newFiles  []*node         // those that it has created or copied up
	removed   []removal       // the files that it has moved or removed
	nodePaths []string        // see linkNodePath
	held      map[string]bool // the sources that the Host remembers; see holdSources
	concealed map[string]bool // implied paths that it must not see; true if it may replace one
	sightings []sighting      // see warmsettings.go
	appenders appenders
	usedMount bool   // it has followed the terminal's mount point
	readInput bool   // it has read the first of from, or a file in that folder
	reads     uint64 // how many reads it has made, as a clock for findLoss
	changes   uint64 // how often it has opened a file for writing, or made or removed a name
	failed    bool   // every further change is refused
}

// node is a file or directory that the kernel knows.
type node struct {
	id       uint64
	layers   *overlay.Layers // those of its view, which decide its path
	names    []entry         // none once it is removed
	attr     wake.Attr
	children map[string]*node // those that the kernel knows

	visible    bool       // it is in the scope, with all below it; otherwise it is on the way there
	implied    bool       // no argument names it or a directory above it; see implied.go
	program    bool       // it is the program that runs, which must not change itself
	missing    bool       // a directory on the way that the Host may not have yet
	mountPoint bool       // it belongs to the sandbox, not to the Host
	target     string     // of a symbolic link that belongs to the sandbox
	special    uint32     // the type bits of a transient file, or 0
	owner      fuse.Owner // as the program sees it; see showOwner

	standsFor string // its path, if its names do not give that; see aboveDir and volumes.go
	inputPath string // where it was, if it is among the files that a command line handles
	isStub    bool   // see findUninstalled
	inResults bool   // the program has reached it through overlay.ResultsDir

	file        wake.HostFile // shared by all descriptors
	flag        wake.OpenFlag
	opens       int
	again       bool        // the program has opened it after writing it; see park
	created     bool        // by this program; not set for a directory on the way
	mayBeRead   bool        // the program has opened it with O_RDWR
	isSource    bool        // see noteSource
	read        bool        // the program has read its content
	head        string      // the digest of its beginning, if the program has read that
	written     bool        // its content has changed
	newAppender bool        // see takeTurnIfLocked
	isMoved     bool        // or removed
	firstRead   uint64      // view.reads after its first read, or 0
	lastWrite   uint64      // view.reads at its last write
	isAppended  bool        // the program has opened it with O_APPEND
	chosen      wake.Change // its mode and owner, as a command line has set them
	unchosen    fs.FileMode // its permissions before that
	withheld    fs.FileMode // see noteMode
	pending     wake.Change // applied at the last close, since a read-only file may still be written
}

// entry is a name in a directory.
type entry struct {
	dir  *node
	name string
}

// newView returns the view for a program. fail ends the program with an error.
func newView(call Call, s *scope, spec *Spec, t *typed, owner fuse.Owner, binds []sandboxinit.Bind, fail func(error)) *view {
	v := &view{
		RawFileSystem: fuse.NewDefaultRawFileSystem(), call: call, scope: s, from: spec.From,
		owner: owner, fail: fail, started: time.Now(),
		nodes: []*node{nil}, byIno: map[uint64]*node{}, listings: map[uint64]*listing{},
		concealed: map[string]bool{}, held: map[string]bool{},
		nodePaths: spec.NodePaths, typed: t,
	}

	o := overlay.Options{
		Host: call.Host, Owner: call.Owner, MakeDir: v.mkdirImplied,
		State: spec.State, Results: spec.Results, From: spec.From,
	}
	if t != nil {
		o.Terminal = t.Terminal
	}
	v.layers = overlay.New(o)
	v.guards = overlay.NewGuards(v.layers)

	v.add(nil, "", v.emptyDir()).visible = s.all && t.realPath("/") == "/"
	if t != nil && t.Programs != "" {
		v.addMountPoint(sandboxinit.Bind{Path: sandboxinit.MissingDir})
	}
	for _, dir := range t.ownDirs() {
		v.addMountPoint(sandboxinit.Bind{Path: dir})
	}
	for _, b := range binds {
		if !sandboxinit.InOwnDir(b.Path) {
			v.addMountPoint(b)
		}
	}
	v.fixIDs()
	return v
}

func (v *view) root() *node { return v.nodes[fuse.FUSE_ROOT_ID] }

func (v *view) addMountPoint(b sandboxinit.Bind) {
	n := v.root()
	for name := range strings.SplitSeq(b.Path[1:], "/") {
		if n.children[name] == nil {
			child := v.add(n, name, v.emptyDir())
			child.missing, child.visible = true, n.visible || v.scope.sees(n.path(), name)
			if v.typed != nil {
				v.settlePlace(child, n.route(name))
			}
		}
		n = n.children[name]
	}
	n.mountPoint, n.visible, n.target = true, false, b.Link
	if b.Link != "" {
		n.attr.Mode = fs.ModeSymlink | 0o777
	} else if b.File {
		n.attr.Mode = 0o444
	}
}

func (v *view) emptyDir() wake.Attr {
	return wake.Attr{Mode: fs.ModeDir | 0o755, ModTime: v.started, AccessTime: v.started, ChangeTime: v.started}
}

// add records that a directory has an entry, and returns its node. Hard links share a node.
func (v *view) add(dir *node, name string, a wake.Attr) *node {
	n := v.byIno[a.Ino]
	if n == nil {
		n = &node{id: v.ids.base + uint64(len(v.nodes)), layers: v.layers, attr: a, owner: v.owner}
		v.nodes = append(v.nodes, n)
		if a.Mode.IsDir() {
			n.children = map[string]*node{}
		} else {
			v.byIno[a.Ino] = n
		}
	}
	if dir != nil {
		dir.link(name, n)
		n.inResults = n.inResults || dir.inResults
	}
	return n
}

func (n *node) link(name string, child *node) {
	child.names, n.children[name] = append(child.names, entry{n, name}), child
}

// unlink removes a name, and its twin if the program has reached it through overlay.ResultsDir.
func (n *node) unlink(name string) {
	child := n.children[name]
	if child == nil {
		return
	}
	p := n.below(name)
	child.names = slices.DeleteFunc(child.names, func(e entry) bool {
		isSame := e == entry{n, name} || child.inResults && e.dir.below(e.name) == p
		if isSame {
			delete(e.dir.children, e.name)
		}
		return isSame
	})
}

// links returns how many of the node's names the kernel knows.
func (n *node) links() int {
	if n.inResults && len(n.names) == 2 && n.path() == n.names[1].dir.below(n.names[1].name) {
		return 1
	}
	return len(n.names)
}

// remove is unlink for a name that is gone from the Host too.
func (n *node) remove(name string) {
	if child := n.children[name]; child != nil && child.attr.Mode.IsDir() {
		child.attr.Nlink = 0
	} else if child != nil {
		child.attr.Nlink--
	}
	n.unlink(name)
}

// path returns a path of the node, or "" if it has been removed.
func (n *node) path() string {
	switch {
	case n.id == fuse.FUSE_ROOT_ID:
		return "/"
	case n.standsFor != "":
		return n.standsFor
	case len(n.names) == 0:
		return ""
	}
	return n.names[0].dir.below(n.names[0].name)
}

// below returns the path of a name in a directory, or "" if the directory has been removed.
func (n *node) below(name string) string {
	if dir := n.path(); dir != "" {
		return n.layers.Resolve(dir, name)
	}
	return ""
}

// find returns the node of a name, or nil if the program does not have it. The Host is not asked
// about what lies outside the scope, so files that arrive there cause no conflict.
func (v *view) find(dir *node, name string) (*node, error) {
	if n := dir.children[name]; n != nil {
		return n, nil
	}
	if dir.path() == sandboxinit.MissingDir {
		return v.findUninstalled(dir, name), nil
	}
	if err := v.enterFixed(dir); err != nil {
		return nil, err
	}
	if n, err := v.findPlace(dir, name); n != nil || err != nil {
		return n, err
	}
	if n, err := v.findOwn(dir, name); n != nil || err != nil {
		return n, err
	}
	if v.guards.Of(dir.fileID()).IsMissing() {
		return nil, v.checkRead(dir)
	}
	if v.layers.IsReserved(dir.path(), name) {
		return nil, nil
	}
	if v.isAbove(dir, name) {
		return v.findAbove(dir, name)
	}

	e, err := v.layers.Lookup(dir.path(), name)
	if err != nil {
		return nil, err
	}
	if e != nil {
		return v.addRecorded(dir, name, e)
	}
	return v.findInHost(dir, name)
}

func (v *view) findInHost(dir *node, name string) (*node, error) {
	p := dir.below(name)
	namers := v.scope.namers(dir.path(), name)
	program := p == v.scope.program
	visible := dir.visible || len(namers) > 0 || program || p == wake.WorkDir
	isFencedOut := v.isStrict() && !dir.visible && !v.call.Host.MayLook(p)
	if p == "" || isFencedOut || (!visible && !v.scope.leadsOn(p)) {
		n, err := v.findAlias(dir, name)
		if n == nil {
			v.noteHidden(p)
		}
		return n, err
	}
	if n := v.linkToPlace(dir, name); n != nil {
		return n, nil
	}
	if err := v.countOp(); err != nil {
		return nil, err
	}
	// The kernel follows symbolic links, so they lead only to what is visible anyway.
	a, err := v.call.Host.RecentStat(p)
	missing := errors.Is(err, fs.ErrNotExist)
	implied := visible && !program && !v.scope.named[p] && (!dir.visible || dir.implied)
	if implied && err == nil {
		visible, err = v.reveals(p, &a, namers)
		if err == nil && !visible && !v.scope.leadsOn(p) {
			v.conceal(p, namers)
			return nil, nil
		}
	}
	_, isVolume := v.typed.inWakefs(p)
	switch {
	case missing && v.scope.leadsOn(p):
		a = v.emptyDir()
	case missing && v.typed != nil && (isVolume || leadsToAny(p, v.typed.volumes)):
		return v.findAlias(dir, name)
	case missing:
		v.noteAbsent(dir, name)
		return v.linkNodePath(dir, name), nil
	case err == nil && !visible && a.Mode.IsRegular():
		return nil, nil
	case err != nil:
		return nil, err
	}

	g, err := v.guards.For(dir.placeOf(name), &a)
	if err != nil {
		return nil, err
	}
	g = cmp.Or(g, v.guardOfShared(dir, name))
	if g != nil && g.Hidden {
		v.concealed[p] = true
		record(&v.misses.modules, p)
		return nil, nil
	}

	if modified, ok := v.layers.ModTime(dir.path(), name); ok {
		a.ModTime, a.ChangeTime = modified, modified
	}

	isKnown := v.byIno[a.Ino] != nil
	n := v.add(dir, name, a)
	if g != nil && !isKnown {
		v.guards.Set(n.fileID(), g)
		n.attr.Size += g.Skip
	}
	n.visible, n.missing = n.visible || visible, missing
	if v.typed != nil && a.Mode.IsRegular() && !isKnown && withinAny(p, v.from) {
		n.inputPath = p
	}
	n.implied, n.program = implied, n.program || program
	return n, v.enter(n)
}

// abort ends the program, and makes its command fail with err unless that is nil.
func (v *view) abort(err error) error {
	if err != nil {
		v.failed = true
		v.fail(explain(err, v.typed != nil))
	}
	return err
}

// countOp charges one request to the Host.
func (v *view) countOp() error {
	if v.failed {
		return wake.ErrIO
	}
	return v.abort(v.call.Meter.CountOp())
}

// errnos maps the errors of a Host. A specific error precedes any general one that it matches.
var errnos = []struct {
	err   error
	errno syscall.Errno
}{
	{wake.ErrNotEmpty, unix.ENOTEMPTY}, {wake.ErrIsDir, unix.EISDIR}, {wake.ErrNotDir, unix.ENOTDIR},
	{wake.ErrNoSpace, unix.ENOSPC}, {wake.ErrQuota, unix.EDQUOT}, {wake.ErrNameTooLong, unix.ENAMETOOLONG},
	{wake.ErrFileTooLarge, unix.EFBIG}, {wake.ErrLoop, unix.ELOOP}, {wake.ErrReadOnly, unix.EROFS},
	{unix.EMFILE, unix.EMFILE}, {fs.ErrNotExist, unix.ENOENT}, {fs.ErrExist, unix.EEXIST},
	{fs.ErrPermission, unix.EACCES}, {fs.ErrInvalid, unix.EINVAL},
}

// status returns the reply for an error of the Host. An I/O error also ends the program: many take
// one for the end of their input, and would leave a short result that looks whole.
func (v *view) status(err error) fuse.Status {
	if err == nil {
		return fuse.OK
	}
	for _, e := range errnos {
		if errors.Is(err, e.err) {
			return fuse.Status(e.errno)
		}
	}
	_ = v.abort(err)
	return fuse.EIO
}

// fileType returns the type bits of a mode. The Host opens no sockets, pipes or devices, so they
// appear as regular files.
func fileType(mode fs.FileMode) uint32 {
	switch {
	case mode.IsDir():
		return unix.S_IFDIR
	case mode&fs.ModeSymlink != 0:
		return unix.S_IFLNK
	}
	return unix.S_IFREG
}

func (n *node) fileType() uint32 { return cmp.Or(n.special, fileType(n.attr.Mode)) }

// cacheTimeout is longer than any wall budget.
const cacheTimeout = 30 * 24 * time.Hour

func (v *view) fillAttr(n *node, out *fuse.Attr) {
	a := &n.attr
	*out = fuse.Attr{
		Ino: n.id, Size: uint64(a.Size), Blocks: uint64(a.Size+511) / 512, Blksize: 128 << 10,
		Mode: n.fileType() | uint32(a.Mode.Perm()), Nlink: max(a.Nlink, uint32(n.links())), Owner: n.owner,
	}
	if a.Mode.IsDir() && out.Nlink > 0 {
		out.Nlink = 1 // the number of subdirectories is unknown
	}
	out.SetTimes(&a.AccessTime, &a.ModTime, &a.ChangeTime)
}

// fillEntry replies with a node or, if that is nil, with the absence of one.
func (v *view) fillEntry(n *node, out *fuse.EntryOut) {
	// With two ways to the results, the kernel does not know of the changes that take the other
	// one.
	mayChange := n == nil && v.layers.IsRoot(overlay.ResultsDir) || n != nil && n.inResults
	if !mayChange {
		out.SetEntryTimeout(cacheTimeout)
	}
	out.SetAttrTimeout(cacheTimeout)
	if n != nil {
		out.NodeId = n.id
		v.fillAttr(n, &out.Attr)
	}
}

func (v *view) Lookup(_ <-chan struct{}, h *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	n, err := v.find(v.node(h.NodeId), name)
	v.noteAsked(h.NodeId, name, n)
	v.noteSighted(h.Pid, v.node(h.NodeId), name, n)
	v.fillEntry(n, out)
	return v.status(err)
}

func (v *view) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	out.SetTimeout(cacheTimeout)
	v.fillAttr(v.node(in.NodeId), &out.Attr)
	return fuse.OK
}

// StatFs reports what is left of the write budget as the free space.
func (v *view) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	const block = 4096
	var free uint64
	if v.call.Meter != nil {
		free = uint64(max(0, v.call.Meter.WriteLeft())) / block
	}
	*out = fuse.StatfsOut{
		Blocks: free, Bfree: free, Bavail: free, Files: 1 << 20, Ffree: 1 << 20, Bsize: block, Frsize: block, NameLen: 255,
	}
	return fuse.OK
}
