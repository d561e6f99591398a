package calllog

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// LogDir holds a folder for each function, with the log of its results and output.
const LogDir = fs.ScriptDir + "/.log"

const (
	// LogFile is the newest part of a function's log; 1.log is the one before it.
	LogFile = "latest.log"

	journalEvery = 500 * time.Millisecond // entries are batched for this long
	journalFile  = 1 << 20                // bytes at which a file is rotated
	journalKept  = 3                      // rotated files that are kept
)

// A Journal copies each function's log into the file system, where its owner can read it with
// ordinary tools. The copy is best effort: entries lost to a crash or a full cluster remain in the
// node's Log. Changes below /triggers cause no events, so a log never wakes a function.
type Journal struct {
	c    *client.Client // has its own session
	self fs.Cred        // the node's user, who owns the folders
	from *Log
	log  *slog.Logger
}

// NewJournal returns a Journal; call Run to start it.
func NewJournal(c *client.Client, self fs.Cred, from *Log, log *slog.Logger) *Journal {
	return &Journal{c: c, self: self, from: from, log: log}
}

// Run copies new entries until ctx is canceled.
func (j *Journal) Run(ctx context.Context) error {
	_, at := j.from.snapshot()
	var failures outage
	for ctx.Err() == nil {
		if j.from.Wait(ctx, at) == nil {
			_ = fs.Sleep(ctx, journalEvery)
		}
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		var err error
		if at, err = WriteJournal(last, j, at); err != nil && failures.begins() {
			j.log.Warn("cannot write the function logs into the file system; the node's own log has them",
				"dir", LogDir, "err", err)
		}
		cancel()
	}
	return nil
}

// WriteJournal appends the entries from number at onward to their functions' files, and returns the
// next number.
func WriteJournal(ctx context.Context, j *Journal, at uint64) (uint64, error) {
	entries, next, _ := j.from.inMemory(at, func(*funcapi.Entry) bool { return true })
	var parts []*logPart
	newest := make(map[string]*logPart) // by function
	missed := next - at - uint64(len(entries))
	for i := range entries {
		e := &entries[i]
		p := newest[e.Trigger]
		if p == nil || e.Reader != nil && (p.owner == nil || p.owner.UID != e.Reader.UID) {
			p = &logPart{function: e.Trigger, owner: e.Reader}
			if missed > 0 {
				p.text = fmt.Appendf(nil,
					"… up to %d entries were skipped because they came too fast; the node's own log has them\n", missed)
			}
			parts, newest[e.Trigger] = append(parts, p), p
		}
		p.text = e.AppendFiles(e.AppendText(p.text))
	}
	var err error
	for _, p := range parts {
		if more := j.append(ctx, p.function, p.text, p.owner); err == nil {
			err = more
		}
	}
	return next, err
}

// A logPart is consecutive entries of one function while it had one owner.
type logPart struct {
	function string
	owner    *fs.Cred // nil: the log's current owner
	text     []byte
}

// append appends text to a function's newest file, truncating text that exceeds a whole file. A
// file of another owner is rotated first, so that each owner of a name reads only their own
// entries.
func (j *Journal) append(ctx context.Context, name string, text []byte, owner *fs.Cred) error {
	dir, err := j.c.Resolve(ctx, fs.ScriptDir, true)
	for _, sub := range []string{path.Base(LogDir), name} {
		if err == nil {
			dir, err = j.folder(ctx, dir.Ino, sub)
		}
	}
	if err != nil {
		return err
	}
	a, err := j.c.Lookup(ctx, dir.Ino, LogFile)
	if err == nil && !a.IsRegular() {
		err = fs.Errorf("log", fs.KindExists, path.Join(LogDir, name, LogFile),
			"not a regular file: remove it, so that the function's log can be written")
	}
	if owner == nil {
		owner = &fs.Cred{}
		if err == nil {
			owner.UID, owner.GID = a.UID, a.GID
		}
	}
	if err == nil && (a.UID != owner.UID || a.Size+int64(len(text)) > journalFile) {
		if err = j.rotate(ctx, dir.Ino); err == nil {
			err = fs.KindNotFound
		}
	}
	var h *client.Handle
	switch {
	case err == nil:
		h, a, err = j.c.Open(ctx, owner, a.Ino, client.Write)
	case fs.KindOf(err) == fs.KindNotFound:
		mode := uint32(0o640)
		if owner.GID == registry.NoGroup { // which the functions of other users may have too
			mode = 0o600
		}
		h, a, err = j.c.Create(ctx, owner, dir.Ino, LogFile, fs.ModeRegular|mode, 0, client.Write)
	}
	if err != nil {
		return err
	}
	err = h.WriteAt(ctx, text[max(0, len(text)-journalFile):], a.Size, false)
	if err == nil {
		err = h.Flush(ctx)
	}
	if closed := h.Release(ctx); err == nil {
		err = closed
	}
	return err
}

// folder returns a folder owned by the node's user, creating it if necessary. It refuses anything
// that another user has put there, which could lead anywhere.
func (j *Journal) folder(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	a, err := j.c.Lookup(ctx, dir, name)
	if fs.KindOf(err) == fs.KindNotFound {
		return j.c.Make(ctx, &j.self, &fs.Create{Parent: dir, Name: name, Mode: fs.ModeDir | 0o755})
	}
	if err == nil && (!a.IsDir() || a.UID != j.self.UID) {
		err = fs.Errorf("log", fs.KindExists, name,
			"not a folder of this node's user: move it away, so that the function logs can be written")
	}
	return a, err
}

// rotate renames each file to the next number, overwriting the oldest.
func (j *Journal) rotate(ctx context.Context, dir fs.Ino) error {
	for i := journalKept; i > 0; i-- {
		from := LogFile
		if i > 1 {
			from = fmt.Sprintf("%d.log", i-1)
		}
		_, err := j.c.Rename(ctx, &fs.Cred{}, // as root, because the logs belong to many users
			&fs.Rename{Parent: dir, Name: from, NewParent: dir, NewName: fmt.Sprintf("%d.log", i)})
		if err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}
