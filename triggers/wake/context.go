package wake

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// maxIO is the maximum size of one read or write request, in bytes.
const maxIO = 1 << 20

// Context gives a handler access to the filesystem. The package comment lists the conventions that
// all its methods follow.
type Context struct {
	host Host
	inv  Invocation

	read, written, ops atomic.Int64 // usage, for Left; the node keeps its own count
	programCPU         atomic.Int64 // ns used by the programs that have ended
	large              atomic.Int64 // number of open files that may use a buffer of maxIO bytes

	charset atomic.Pointer[string] // see SetEncoding

	mu struct {
		sync.Mutex // leaf lock; never held during a call to the host
		ended      bool
		writers    map[*Writer]string // open writers, which End closes, and their paths
	}
}

// An Invocation holds what NewContext needs besides the Host. Log, Now and CPU may be nil.
type Invocation struct {
	Trigger string
	Attempt int    // starts at 1
	Key     string // see Context.Key
	Budget  Budget
	Started time.Time
	// receives the lines of Log and Logf, without a newline; must be safe for concurrent use
	Log func(line string)
	Now func() time.Time     // the clock for Context.Now
	CPU func() time.Duration // returns the CPU time used so far
}

// NewContext returns the Context for one invocation on host. It is for code that runs scripts;
// scripts cannot call it.
func NewContext(host Host, inv Invocation) *Context {
	if inv.Now == nil {
		inv.Now = time.Now
	}
	if inv.Log == nil {
		inv.Log = func(string) {}
	}
	if inv.CPU == nil {
		inv.CPU = func() time.Duration { return 0 }
	}
	return &Context{host: host, inv: inv}
}

// End finishes a Context after its handler has returned. It closes the writers that the handler
// left open and returns the first error from closing them. After that, every operation fails. End
// is for code that runs scripts; scripts cannot call it.
func End(c *Context) error {
	c.mu.Lock()
	writers := c.mu.writers
	c.mu.writers = nil
	c.mu.Unlock()
	var first error
	for w := range writers {
		first = cmp.Or(first, w.Close())
	}
	c.mu.Lock()
	c.mu.ended = true
	c.mu.Unlock()
	return first
}

// begin validates and cleans a path, checks that the handler is still running, and counts one
// operation. That operation sees what the open writers at and below the path have been given.
func (c *Context) begin(op, name string) (string, error) {
	clean, err := clean(name)
	if err == nil {
		err = c.beginRequest()
	}
	if err != nil {
		return "", pathErr(op, name, err)
	}
	for _, w := range c.writersAt(clean) {
		w.flush()
	}
	return clean, nil
}

// writersAt returns the open writers whose files may be at or below a clean path.
func (c *Context) writersAt(p string) (writers []*Writer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for w, at := range c.mu.writers {
		if at == anywhere || isWithin(at, p) {
			writers = append(writers, w)
		}
	}
	return writers
}

// anywhere stands for the path of a writer whose file has got other names.
const anywhere = ""

// forgetPaths notes that the files at and below a clean path get other names.
func (c *Context) forgetPaths(p string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for w, at := range c.mu.writers {
		if isWithin(at, p) {
			c.mu.writers[w] = anywhere
		}
	}
}

func (c *Context) alive() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.ended {
		return errEnded
	}
	return nil
}

// beginRequest checks that the handler is still running, and counts one operation.
func (c *Context) beginRequest() error {
	c.ops.Add(1)
	return c.alive()
}

// ask makes one operation of a request without a path. The host's errors name the request.
func (c *Context) ask[T any](op string, request func() (T, error)) (none T, _ error) {
	if err := c.beginRequest(); err != nil {
		return none, fmt.Errorf("%s: %w", op, err)
	}
	return request()
}

// tell is ask without a result.
func (c *Context) tell(op string, request func() error) error {
	_, err := c.ask(op, func() (any, error) { return nil, request() })
	return err
}

// Trigger returns the name of the trigger: the script's file name without ".go".
func (c *Context) Trigger() string { return c.inv.Trigger }

// Attempt returns the number of this attempt to handle the event, starting at 1.
func (c *Context) Attempt() int { return c.inv.Attempt }

// Now returns the current time on the node's clock.
func (c *Context) Now() time.Time { return c.inv.Now() }

// Deadline returns the time at which the wall-clock budget runs out.
func (c *Context) Deadline() time.Time { return c.inv.Started.Add(c.inv.Budget.Wall) }

// Budget returns the resource limits of this invocation.
func (c *Context) Budget() Budget { return c.inv.Budget }

// Left returns the unused part of the budget. No field is negative, and Memory is always the full
// limit. The result is an estimate: the node enforces the budget with its own counters.
func (c *Context) Left() Budget {
	b := c.inv.Budget
	b.CPU = max(0, b.CPU-c.inv.CPU()-time.Duration(c.programCPU.Load()))
	b.Wall = max(0, c.Deadline().Sub(c.Now()))
	b.Read = max(0, b.Read-c.read.Load())
	b.Write = max(0, b.Write-c.written.Load())
	b.Ops = max(0, b.Ops-c.ops.Load())
	return b
}

// Log adds a line to the invocation's log, formatted like fmt.Sprintln.
func (c *Context) Log(args ...any) { c.inv.Log(strings.TrimSuffix(fmt.Sprintln(args...), "\n")) }

// Logf adds a line to the invocation's log, formatted like fmt.Sprintf.
func (c *Context) Logf(format string, args ...any) { c.inv.Log(fmt.Sprintf(format, args...)) }

// readWhole reads a small file in one request.
func (c *Context) readWhole(name string) (data []byte, whole bool, err error) {
	p, err := c.begin("read", name)
	if err != nil {
		return nil, false, err
	}
	data, whole, err = c.host.ReadWhole(p)
	c.read.Add(int64(len(data)))
	return data, whole, pathErr("open", name, err)
}

// ReadFile returns the contents of a file.
func (c *Context) ReadFile(name string) ([]byte, error) {
	if data, whole, err := c.readWhole(name); whole || err != nil {
		return data, err
	}
	f, err := c.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	// The size is only a hint, and has not been checked against the budget: limit the allocation.
	size := min(f.Size(), c.inv.Budget.Read)
	all := bytes.NewBuffer(make([]byte, 0, min(size, 64<<20)+bytes.MinRead))
	if _, err := all.ReadFrom(io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return nil, err
	}
	return all.Bytes(), nil
}

// WriteFile replaces the contents of a file with data. A missing file and missing parent
// directories are created as by a program with a umask of 022. A file that has other hard links is
// replaced with a new one.
//
// At the end of the call, the file is closed to all users but its owner who cannot read every file
// that the call has read. The function's own files and its state do not count. To name the sources
// yourself, use [Context.WriteFileFrom], and to publish a result, the directive //wake:publish.
func (c *Context) WriteFile(name string, data []byte) error {
	if len(data) > maxIO {
		w, err := c.Create(name)
		if err != nil {
			return err
		}
		return w.writeAndClose(data)
	}

	err := c.onPath("create", name, func(p string) error {
		return c.withParents(p, func() error { return c.host.WriteWhole(p, data, 0o644) })
	})
	if err == nil {
		c.written.Add(int64(len(data)))
	}
	return err
}

// Stat returns the attributes of a file. It follows symbolic links.
func (c *Context) Stat(name string) (FileInfo, error) { return c.stat(name, true) }

// Lstat is like Stat, but if name is a symbolic link, it describes the link itself.
func (c *Context) Lstat(name string) (FileInfo, error) { return c.stat(name, false) }

func (c *Context) stat(name string, follow bool) (FileInfo, error) {
	return c.fromPath("stat", name, func(p string) (FileInfo, error) {
		a, err := c.host.Stat(p, follow)
		a.Name = path.Base(p)
		return FileInfo{a}, err
	})
}

// Exists reports whether name exists. It does not follow a symbolic link at name. Any error other
// than fs.ErrNotExist makes it return true.
func (c *Context) Exists(name string) bool {
	_, err := c.Lstat(name)
	return err == nil || !isNotExist(err)
}

// Remove removes a file, a symbolic link or an empty directory.
func (c *Context) Remove(name string) error {
	return c.onPath("remove", name, c.host.Remove)
}

// Rename moves a file or directory to newName, replacing any file or empty directory there. It
// creates the missing parent directories of newName. What leaves a closed directory gains no
// reader.
//
// A directory that moves to another quota can have at most 10,000 entries below it.
func (c *Context) Rename(oldName, newName string) error {
	return c.onPaths("rename", oldName, newName, c.rename)
}

// Link creates newName as a hard link to the file oldName. It creates the missing parent
// directories of newName.
func (c *Context) Link(oldName, newName string) error {
	return c.onPaths("link", oldName, newName, c.host.Link)
}

// Symlink creates name as a symbolic link to target. It creates the missing parent directories of
// name.
func (c *Context) Symlink(target, name string) error {
	return c.onPath("symlink", name, func(p string) error {
		return c.withParents(p, func() error { return c.host.Symlink(target, p) })
	})
}

// Readlink returns the target of a symbolic link.
func (c *Context) Readlink(name string) (string, error) {
	return c.fromPath("readlink", name, c.host.Readlink)
}

// Mkdir creates a directory with mode 0755, or with the default ACL of its parent if that has one.
// The parent must exist.
func (c *Context) Mkdir(name string) error {
	return c.onPath("mkdir", name, func(p string) error { return c.host.MakeDir(p, false) })
}

// Chmod sets a file's permission bits and its setuid, setgid and sticky bits.
func (c *Context) Chmod(name string, mode fs.FileMode) error {
	return c.setAttr("chmod", name, Change{Mode: &mode})
}

// Chown sets a file's owner and group.
func (c *Context) Chown(name string, uid, gid uint32) error {
	return c.setAttr("chown", name, Change{UID: &uid, GID: &gid})
}

// Chtimes sets a file's access and modification times.
func (c *Context) Chtimes(name string, atime, mtime time.Time) error {
	return c.setAttr("chtimes", name, Change{AccessTime: &atime, ModTime: &mtime})
}

// Truncate sets the size of a file to size bytes. A file that grows is padded with zeros.
func (c *Context) Truncate(name string, size int64) error {
	return c.setAttr("truncate", name, Change{Size: &size})
}

func (c *Context) setAttr(op, name string, ch Change) error {
	return c.onPath(op, name, func(p string) error { return c.host.SetAttr(p, ch) })
}

// GetXattr returns the value of an extended attribute, or ErrNoXattr if it is not set.
func (c *Context) GetXattr(name, attr string) ([]byte, error) {
	return c.fromPath("getxattr", name, func(p string) ([]byte, error) { return c.host.GetXattr(p, attr) })
}

// SetXattr creates or replaces an extended attribute. Use names that start with "user.".
func (c *Context) SetXattr(name, attr string, value []byte) error {
	return c.onPath("setxattr", name, func(p string) error { return c.host.SetXattr(p, attr, value, XattrAny) })
}

// ListXattr returns the sorted names of a file's extended attributes.
func (c *Context) ListXattr(name string) ([]string, error) {
	return c.fromPath("listxattr", name, c.host.ListXattr)
}

// RemoveXattr removes an extended attribute. It returns ErrNoXattr if the attribute is not set.
func (c *Context) RemoveXattr(name, attr string) error {
	return c.onPath("removexattr", name, func(p string) error { return c.host.RemoveXattr(p, attr) })
}

// fromPath makes one operation of do, which gets the clean path. An error has op and name.
func (c *Context) fromPath[T any](op, name string, do func(p string) (T, error)) (T, error) {
	var none T
	p, err := c.begin(op, name)
	if err != nil {
		return none, err
	}
	result, err := do(p)
	if err != nil {
		return none, pathErr(op, name, err)
	}
	return result, nil
}

// onPath is fromPath without a result.
func (c *Context) onPath(op, name string, do func(p string) error) error {
	_, err := c.fromPath(op, name, func(p string) (any, error) { return nil, do(p) })
	return err
}

func (c *Context) onPaths(op, oldName, newName string, do func(o, n string) error) error {
	o, err := c.begin(op, oldName)
	if err != nil {
		return err
	}
	n, err := clean(newName)
	if err != nil {
		return pathErr(op, newName, err)
	}
	c.forgetPaths(o)
	err = do(o, n)
	if isNotExist(err) {
		// Create parents only if the source exists; otherwise the error is about the source.
		if _, serr := c.stat(o, false); serr == nil {
			if err = c.MkdirAll(path.Dir(n)); err == nil {
				err = do(o, n)
			}
		}
	}
	return pathErr(op, oldName, err)
}
