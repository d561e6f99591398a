// Package transfer copies trees between the local file system and wakefs, many files at a time.
//
// The entry points are Copy.Put and Copy.Get. Both preserve modes, times, hard links, ACLs,
// extended attributes and, when run as root, owners. Both skip the data of files that already have
// the same size and mtime, so an interrupted copy resumes where it stopped. Files that cannot be
// copied are reported and skipped.
//
// Hundreds of small files share one stripe and one Tx, and the next batch is stored while the
// previous one commits. What a new inode inherits from its directory (group, setgid, ACLs) is
// replaced in the same Tx, so a copy never grants more than its source. Further hard links, and the
// modes and times of directories, come last.
package transfer

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Copy holds the settings and progress of one copy of one or more trees.
type Copy struct {
	Client *client.Client
	Cred   fs.Cred // the user who creates the files
	// Failed is called for each file that could not be copied, possibly concurrently.
	Failed func(path string, err error)
	// Warn is called once if some attributes could not be preserved, and for each local file that
	// Get renames because its source has another type. The calls may be concurrent.
	Warn func(text string)

	// Progress counters.
	Files, Bytes, Same atomic.Int64
	// existing files whose owner, mode or extended attributes were updated
	Changed atomic.Int64

	jobs     chan struct{} // semaphore for concurrent file copies
	busy     sync.WaitGroup
	warnOnce sync.Once // guards the warning about attributes

	// The first copy of each hard-linked file, for Put and for Get.
	into map[fileID]dentry
	out  map[fs.Ino]string
}

// concurrency is how many files are copied at a time.
const concurrency = 16

// chunkSize is how many bytes of a large file are read at a time.
const chunkSize = 1 << 20

// errFileType is the error for special files.
var errFileType = errors.New("only files, directories and symbolic links are copied")

// errMixed is the error for a source that has changed under the copy, which stays.
var errMixed = errors.New(
	"a program wrote to it meanwhile, so the copy may mix two versions; copy it again, or from a snapshot")

func (c *Copy) begin() {
	c.jobs = make(chan struct{}, concurrency)
	if c.into == nil {
		c.into, c.out = map[fileID]dentry{}, map[fs.Ino]string{}
	}
}

// do runs f in the background, once fewer than concurrency jobs are running.
func (c *Copy) do(ctx context.Context, path string, f func() error) {
	c.jobs <- struct{}{}
	c.busy.Go(func() {
		defer func() { <-c.jobs }()
		c.fail(ctx, path, f())
	})
}

// fail reports an error, unless the copy was canceled.
func (c *Copy) fail(ctx context.Context, path string, err error) {
	if err != nil && ctx.Err() == nil {
		c.Failed(path, err)
	}
}

func (c *Copy) copied(bytes int64) {
	c.Files.Add(1)
	c.Bytes.Add(bytes)
}

// asRoot reports whether the copy runs as root, and thus preserves owners.
func (c *Copy) asRoot() bool { return c.Cred.UID == 0 }

// modeOf returns a local file's mode and type bits, which wakefs encodes the same way.
func modeOf(st *unix.Stat_t) uint32 { return st.Mode }

func lstat(path string) (st unix.Stat_t, err error) {
	if err = unix.Lstat(path, &st); err != nil {
		err = &os.PathError{Op: "lstat", Path: path, Err: err}
	}
	return st, err
}

// dirTimes sets the modes and times of directories. It runs last, because creating entries would
// change them.
func (c *Copy) dirTimes(ctx context.Context, ops []fs.Op) error {
	for len(ops) > 0 {
		n := min(len(ops), 256)
		if _, err := c.Client.Meta().Propose(ctx, &fs.Tx{Cred: c.Cred, Check: true, Ops: ops[:n]},
			fs.Committed); err != nil {
			return err
		}
		ops = ops[n:]
	}
	return nil
}
