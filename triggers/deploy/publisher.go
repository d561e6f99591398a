package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	iofs "io/fs"
	"log/slog"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// PublishedAttr is the extended attribute that marks a script as published from the host folder in
// its value. The script is removed when it disappears from there.
const PublishedAttr = "user.wakefs.published"

// A Publisher copies the functions in a host folder into Dir whenever they are saved, for users who
// edit them in a checkout.
type Publisher struct {
	c     *client.Client
	host  string
	owner fs.Cred
	log   *slog.Logger

	failure   *atomic.Value              // a string; see Failure
	scanning  *atomic.Pointer[time.Time] // when the present scan began; nil between scans
	unwatched *sync.Once                 // logs that inotify is unavailable

	// Run owns the rest.
	known map[string]os.FileInfo // the published host files, by name
	paths map[string][]string    // their names, by function
	gone  map[string]bool        // those that were missing when the scan began
}

// NewPublisher returns a Publisher for the folder host. Its scripts belong to owner.
func NewPublisher(c *client.Client, host string, owner fs.Cred, log *slog.Logger) (*Publisher, error) {
	abs, err := filepath.Abs(host)
	if err != nil {
		return nil, err
	}
	if st, err := os.Stat(abs); err != nil || !st.IsDir() {
		return nil, fs.Errorf("publish", fs.KindInvalid, host, "the folder of scripts does not exist: mkdir -p %s", host)
	}
	return &Publisher{
		c: c, host: abs, owner: owner, log: log, known: make(map[string]os.FileInfo),
		failure: new(atomic.Value), scanning: new(atomic.Pointer[time.Time]), unwatched: new(sync.Once),
	}, nil
}

// slowScan is the time after which a scan that has not ended is reported.
const slowScan = 30 * time.Second

// Failure returns why the last scan of the folder has failed or does not end, or "". It may be
// called during Run.
func (p *Publisher) Failure() string {
	if began := p.scanning.Load(); began != nil && time.Since(*began) > slowScan {
		return string(funcapi.AppendPrintable(nil, []byte(p.host+": its scan has not ended; check that the folder answers")))
	}

	text, _ := p.failure.Load().(string)
	return text
}

// debounce is how long a folder of scripts must be quiet, because editors save in several steps.
const debounce = 50 * time.Millisecond

// pollInterval is how often the folder is scanned without a notification. Remote changes on NFS,
// SMB and FUSE cause none, and other programs of the user may have used up inotify.
const pollInterval = 10 * time.Second

// Run publishes scripts until ctx is canceled.
func (p *Publisher) Run(ctx context.Context) error {
	w, err := fsnotify.NewWatcher()
	if err != nil {
		p.noteUnwatched(err)
		return p.run(ctx, nil)
	}
	defer w.Close()
	return p.run(ctx, w)
}

func (p *Publisher) noteUnwatched(err error) {
	p.unwatched.Do(func() {
		p.log.Warn("cannot watch the folder of scripts, so saves take effect late; check the limits in sysctl fs.inotify",
			"dir", p.host, "within", pollInterval, "err", err)
	})
}

// run implements Run. If w is nil, it only polls.
func (p *Publisher) run(ctx context.Context, w *fsnotify.Watcher) error {
	var events <-chan fsnotify.Event
	var errs <-chan error
	if w != nil {
		events = w.Events
		errs = w.Errors
	}

	quiet := time.NewTimer(0)
	defer quiet.Stop()
	look := time.NewTicker(pollInterval)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-look.C:
			quiet.Reset(debounce)
		case _, ok := <-events:
			if !ok {
				return fsnotify.ErrClosed
			}
			quiet.Reset(debounce)
		case err := <-errs: // such as a queue overflow: rescan everything
			p.log.Warn("error watching the folder of scripts", "dir", p.host, "err", err)
			quiet.Reset(debounce)
		case <-quiet.C:
			p.scanning.Store(new(time.Now()))
			err := p.sync(ctx, w)
			p.scanning.Store(nil)
			if err == nil {
				p.failure.Store("")
			} else if ctx.Err() == nil {
				p.failure.Store(string(funcapi.AppendPrintable(nil, []byte(p.host+": "+err.Error()))))
				p.log.Warn("cannot publish scripts; retrying", "dir", p.host, "err", err)
				quiet.Reset(time.Second)
			}
		}
	}
}

// sync makes Dir match the host folder. An editor moves a script aside while it saves, so one is
// withdrawn only if it is missing both before and after the debounce time.
func (p *Publisher) sync(ctx context.Context, w *fsnotify.Watcher) error {
	p.gone = p.missing()
	if len(p.gone) > 0 {
		if err := fs.Sleep(ctx, debounce); err != nil {
			return err
		}
	}
	here := make(map[string]bool)
	if err := p.syncFunctions(ctx, watchedFolder{layout.Local(p.host), p, w}, here); err != nil {
		return err
	}
	for name := range p.known {
		if !here[name] {
			delete(p.known, name)
			here[name] = !p.gone[name] // if it has only just gone, the next scan decides
		}
	}
	dir, err := p.c.Resolve(ctx, Dir, true)
	if err != nil {
		if fs.KindOf(err) == fs.KindNotFound {
			return nil
		}
		return err
	}
	return p.withdraw(ctx, dir.Ino, "", here)
}

// missing returns the names of the published scripts that are not in the host folder now.
func (p *Publisher) missing() map[string]bool {
	names := make(map[string]bool)
	for name := range p.known {
		if _, err := os.Stat(filepath.Join(p.host, name)); err != nil {
			names[name] = true
		}
	}
	return names
}

// watchedFolder is a host folder that watches each subfolder that is listed.
type watchedFolder struct {
	iofs.FS
	p *Publisher
	w *fsnotify.Watcher // may be nil
}

// ReadDir implements fs.ReadDirFS.
func (f watchedFolder) ReadDir(name string) ([]iofs.DirEntry, error) {
	if f.w == nil {
		return iofs.ReadDir(f.FS, name)
	}

	unwatched := f.w.Add(filepath.Join(f.p.host, name)) // first, so that no change is missed
	list, err := iofs.ReadDir(f.FS, name)
	if err == nil && unwatched != nil {
		f.p.noteUnwatched(unwatched)
	}
	return list, err
}

// syncFunctions publishes the files of the functions in folder, and records their names in here.
func (p *Publisher) syncFunctions(ctx context.Context, folder iofs.FS, here map[string]bool) error {
	functions, err := layout.Find(folder)
	if err != nil {
		return err
	}
	var incomplete error
	paths := make(map[string][]string)
	for _, f := range functions {
		if f.Err != nil {
			incomplete = errors.Join(incomplete, fmt.Errorf("%s: %w", f.Name, f.Err))
			continue
		}
		publish := func(p *Publisher) error { return p.syncFunction(ctx, folder, &f, here) }
		if f.Several {
			err = p.inOneStep(ctx, publish)
		} else {
			err = publish(p)
		}
		if err != nil {
			return err
		}
		paths[f.Name] = f.Paths
	}
	p.paths = paths
	return incomplete
}

// inOneStep commits all that change does in one Tx, so that the deployer never finds a part of it.
func (p *Publisher) inOneStep(ctx context.Context, change func(*Publisher) error) error {
	clock := func() int64 { return time.Now().UnixNano() }
	o := client.Options{Meta: p.c.Meta(), Stripes: p.c.Stripes(), Clock: clock}
	return client.Speculate(ctx, o, p.owner, func(spec fs.Speculation, c *client.Client) error {
		draft := *p
		draft.c = c
		draft.known = maps.Clone(p.known)
		if err := change(&draft); err != nil {
			return err
		}
		if tx := spec.Tx(); len(tx.Ops) > 0 {
			defer p.c.Changed(fs.Change{})
			if _, err := p.c.Meta().Propose(ctx, tx, fs.Committed); err != nil {
				return err
			}
		}
		p.known = draft.known
		return nil
	})
}

// syncFunction publishes the files of one function, and withdraws those that it has lost.
func (p *Publisher) syncFunction(ctx context.Context, folder iofs.FS, f *layout.Function, here map[string]bool) error {
	for _, name := range f.Paths {
		if here[name] {
			continue
		}
		limit := script.MaxSource
		if name == f.BuildPath() {
			limit = script.MaxBuild
			here[name] = p.hasBuild(ctx, folder, name)
		}
		if here[name] {
			continue
		}
		src, err := readHead(folder, name, limit)
		if err != nil {
			continue // removed concurrently; a notification follows
		}
		here[name] = true
		if len(src) == 0 && IsScript(name) {
			continue // an editor has truncated it
		}
		if err := p.followRename(ctx, name); err != nil {
			return err
		}
		if err := p.publish(ctx, name, src); err != nil {
			return err
		}
	}
	for _, name := range p.paths[f.Name] {
		if !p.gone[name] || here[name] {
			continue
		}
		dir, base, err := p.c.Parent(ctx, Dir+"/"+name)
		var a fs.Attr
		if err == nil {
			a, err = p.c.Lookup(ctx, dir.Ino, base)
		}
		if err == nil {
			err = p.withdrawFile(ctx, dir.Ino, name, &a)
		}
		if registry.IgnoreGone(err) != nil {
			return err
		}
	}
	return nil
}

// hasBuild reports whether a build is published already. It goes by the first line, which has the
// hashes of the rest, so that a scan need not read megabytes.
func (p *Publisher) hasBuild(ctx context.Context, folder iofs.FS, name string) bool {
	head, err := layout.ReadBuildHead(folder, name)
	b := script.ParseBuild(string(head))
	if err != nil || b == nil || p.known[name] == nil {
		return false
	}
	a, err := p.c.Resolve(ctx, Dir+"/"+name, false)
	if err != nil || !a.IsRegular() || a.Size != b.Size() {
		return false
	}

	p.c.Changed(fs.Change{Ino: a.Ino, Data: true})
	published := make([]byte, len(head))
	_, err = p.c.ReadCommitted(ctx, a.Ino, published)
	return err == nil && bytes.Equal(published, head)
}

// readHead reads a file, but no more of it than the deployer needs to see that it exceeds a limit.
func readHead(folder iofs.FS, name string, limit int) ([]byte, error) {
	f, err := folder.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, int64(limit)+1))
}

// followRename renames a script whose host file was renamed. Unlike a removal and a new file, a
// rename preserves the function's waiting events.
func (p *Publisher) followRename(ctx context.Context, name string) error {
	now, err := os.Stat(filepath.Join(p.host, name))
	if err != nil {
		return nil // removed concurrently; a notification follows
	}
	defer func() { p.known[name] = now }()
	if p.known[name] != nil {
		return nil
	}
	for was, info := range p.known {
		// a new file may reuse an inode number
		if !os.SameFile(info, now) || !info.ModTime().Equal(now.ModTime()) {
			continue
		}
		if _, err := os.Stat(filepath.Join(p.host, was)); !errors.Is(err, os.ErrNotExist) {
			continue
		}
		delete(p.known, was)
		from, err := p.c.Resolve(ctx, path.Dir(Dir+"/"+was), true)
		if err != nil {
			return nil // publish it as a new script
		}
		to, err := p.c.MkdirAll(ctx, &p.owner, path.Dir(Dir+"/"+name), 0o755)
		if err != nil {
			return err
		}
		op := &fs.Rename{
			Parent: from.Ino, Name: path.Base(was), NewParent: to.Ino, NewName: path.Base(name), NoReplace: true,
		}
		_, err = p.c.Rename(ctx, &p.owner, op)
		switch fs.KindOf(err) {
		case fs.KindNotFound, fs.KindExists, fs.KindCrossDevice:
			return nil // publish it as a new script
		}
		return err
	}
	return nil
}

func (p *Publisher) publish(ctx context.Context, name string, src []byte) error {
	to := Dir + "/" + name
	if err := p.clear(ctx, to); err != nil {
		return err
	}

	// The address of a webhook is often its only password.
	hasURL := strings.HasSuffix(name, script.ParamsFile("")) && bytes.Contains(src, []byte("://"))
	mode := uint32(0o644)
	if hasURL {
		mode = 0o600
	}

	if a, err := p.c.Resolve(ctx, to, false); err == nil {
		if hasURL && a.IsRegular() && a.Mode&0o004 != 0 {
			if _, err := p.c.SetAttr(ctx, &p.owner, &fs.SetAttr{Ino: a.Ino, Set: fs.SetMode, Mode: mode}); err != nil {
				return err
			}
		}
		p.c.Changed(fs.Change{Ino: a.Ino, Data: true})
		if old, err := p.c.ReadFile(ctx, a.Ino, int64(len(src))); err == nil && bytes.Equal(old, src) {
			return nil
		}
	}
	if _, err := p.c.MkdirAll(ctx, &p.owner, path.Dir(to), 0o755); err != nil {
		return err
	}
	if err := p.c.WriteFile(ctx, &p.owner, to, src, mode); err != nil {
		return err
	}
	a, err := p.c.Resolve(ctx, to, false)
	if err != nil {
		return err
	}
	p.log.Info("script published", "from", p.host, "script", to)
	return p.c.SetXattr(ctx, &p.owner, &fs.SetXattr{Ino: a.Ino, Name: PublishedAttr, Value: []byte(p.host)})
}

// clear makes sure that writing a script changes no other file: other users may be able to put
// links into Dir. It removes a link at the script's name, and fails for one above it that a
// function of the same owner would not follow.
func (p *Publisher) clear(ctx context.Context, name string) error {
	paths := host.Resolver{Client: p.c, UID: p.owner.UID}
	dir, base, err := paths.Parent(ctx, name)
	if err != nil {
		return registry.IgnoreGone(err)
	}
	a, err := p.c.Lookup(ctx, dir.Ino, base)
	if err == nil && !a.IsDir() && (!a.IsRegular() || a.Nlink > 1) {
		_, err = p.c.Unlink(ctx, &p.owner, dir.Ino, base, false)
	}
	return registry.IgnoreGone(err)
}

// withdraw removes published scripts that no longer exist in the host folder.
func (p *Publisher) withdraw(ctx context.Context, dir fs.Ino, at string, here map[string]bool) error {
	for e, err := range fs.Entries(ctx, p.c.Meta(), dir, "") {
		if err != nil {
			return err
		}
		name := path.Join(at, e.Name)
		if e.Attr.IsDir() && e.Name[0] != '.' {
			if err := p.withdraw(ctx, e.Attr.Ino, name, here); err != nil {
				return err
			}
		}
		if here[name] {
			continue
		}
		if err := p.withdrawFile(ctx, dir, name, &e.Attr); err != nil {
			return err
		}
	}
	return nil
}

// withdrawFile removes a file from dir if it was published from the host folder.
func (p *Publisher) withdrawFile(ctx context.Context, dir fs.Ino, name string, a *fs.Attr) error {
	if !a.IsRegular() || !a.HasXattr {
		return nil
	}
	from, err := p.c.Meta().GetXattr(ctx, a.Ino, PublishedAttr)
	if err != nil || string(from) != p.host {
		return nil
	}
	if _, err := p.c.Unlink(ctx, &p.owner, dir, path.Base(name), false); err != nil {
		return err
	}
	p.log.Info("script withdrawn", "from", p.host, "script", Dir+"/"+name)
	return nil
}
