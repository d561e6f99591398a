package waketest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// owner is the user and group of new files, including the symbolic links that a function creates.
const owner = 1000

// maxFile is the maximum file size in bytes. It is low because files are held in memory.
const maxFile = 1 << 30

// Host is an in-memory wake.Host. It behaves as a cluster does for a function owned by root: it
// checks no permissions. All files initially belong to user 1000, whose symbolic links count as the
// function's own; use [Host.Lchown] to make links of other users. A Host is safe for concurrent
// use.
type Host struct {
	// Serve handles the script's HTTP requests; if it is nil, they are refused. Secrets holds the
	// values for Context.Secret. Set both before the handler runs.
	Serve   func(r wake.Request) (wake.Response, error)
	Secrets map[string]string
	// Run stands in for the programs that the script runs; if it is nil, they are refused. It can
	// use the command's streams and change the World's files, and returns the program's exit code.
	Run func(cmd *wake.Cmd) (exitCode int)
	// Accept is the server for each connection that the script dials; if it is nil, they are
	// refused. It runs in a goroutine, and hangs up by returning. The script's Close waits for
	// that.
	Accept func(p *Peer)
	// Problems is what Context.Attention returns.
	Problems []wake.Problem
	// Used is what Context.Usage returns, by the start of the hour in UTC.
	Used map[time.Time][]wake.Usage
	// Measured is what Context.Stored returns.
	Measured []wake.Usage
	// Steps counts the calls of Context.Again.
	Steps int
	// Rejected has the reasons of Context.Reject, by the path of the event.
	Rejected map[string]string
	// Postponed lists the calls of Context.Postpone.
	Postponed []Postponement
	// Resuming is what Context.Resumed returns.
	Resuming bool
	// OwnProblems has the texts of Context.SetProblem, by name, until they are taken back.
	OwnProblems map[string]string
	// Publish and Overwrite stand for //wake:publish and //wake:overwrite in World.Call.
	Publish, Overwrite []string

	files *memfs.FS
	// mu guards call, and the writes to Rejected, Postponed and OwnProblems. It is taken before the
	// lock of files.
	mu   *sync.Mutex
	call *call // nil outside World.Call
}

var _ wake.Host = (*Host)(nil)

// RunCommand implements wake.Commands by calling Run.
func (h *Host) RunCommand(cmd *wake.Cmd) (wake.Exit, error) {
	if h.Run == nil {
		return wake.Exit{}, fmt.Errorf("a test runs no programs; set waketest.Host.Run: %w", fs.ErrPermission)
	}
	return wake.Exit{Code: h.Run(cmd)}, nil
}

// HTTP implements wake.Outbound by calling Serve.
func (h *Host) HTTP(_ context.Context, r wake.Request) (wake.Response, error) {
	if h.Serve == nil {
		return wake.Response{}, fmt.Errorf("%s %s: no HTTP handler; set waketest.Host.Serve: %w",
			r.Method, r.URL, fs.ErrPermission)
	}
	return h.Serve(r)
}

// StreamHTTP implements wake.Host by calling Serve, with both bodies in memory.
func (h *Host) StreamHTTP(
	ctx context.Context, r wake.Request, file io.ReaderAt, size int64,
) (wake.Response, io.ReadCloser, error) {
	if file != nil {
		r.Body = make([]byte, size)
		if _, err := io.ReadFull(io.NewSectionReader(file, r.BodyOffset, size), r.Body); err != nil {
			return wake.Response{}, nil, &fs.PathError{Op: "read", Path: r.BodyFile, Err: err}
		}
	}

	res, err := h.HTTP(ctx, r)
	body := io.NopCloser(bytes.NewReader(res.Body))
	res.Body = nil
	return res, body, err
}

// Failure implements wake.Host. Every call in a test is an ordinary one.
func (h *Host) Failure() string { return "" }

// Attention implements wake.Monitor.
func (h *Host) Attention() ([]wake.Problem, error) { return h.Problems, nil }

// Usage implements wake.Metered.
func (h *Host) Usage(hour time.Time) ([]wake.Usage, error) {
	return h.Used[hour.UTC().Truncate(time.Hour)], nil
}

// Stored implements wake.Metered.
func (h *Host) Stored() ([]wake.Usage, error) { return h.Measured, nil }

// Again implements wake.Stepper.
func (h *Host) Again() error {
	h.Steps++
	return nil
}

// Reject implements wake.Rejecter. It takes any event that has a file, and keeps the whole reason.
func (h *Host) Reject(e wake.Event, reason string) error {
	if e.Path == "" {
		return fmt.Errorf("reject: %w: the event has no file; return an error instead", fs.ErrInvalid)
	}
	if strings.TrimSpace(reason) == "" {
		return fmt.Errorf("reject %q: %w: the reason is empty; tell the sender what is wrong", e.Path, fs.ErrInvalid)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if h.Rejected == nil {
		h.Rejected = map[string]string{}
	}
	h.Rejected[e.Path] = reason
	return nil
}

// A Postponement has the arguments of a call of Context.Postpone.
type Postponement struct {
	Event  wake.Event
	Delay  time.Duration
	Reason string
}

// Postpone implements wake.Postponer. It takes any event.
func (h *Host) Postpone(e wake.Event, delay time.Duration, reason string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.Postponed = append(h.Postponed, Postponement{e, delay, reason})
	return nil
}

// Resumed implements wake.Postponer.
func (h *Host) Resumed() bool { return h.Resuming }

// SetProblem implements wake.ProblemSetter. It keeps the whole text.
func (h *Host) SetProblem(name, text string) error {
	if name == "" || len(name) > wake.MaxProblemName || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return fmt.Errorf("set problem %.50q: %w: a name has 1 to %d lowercase letters, digits and hyphens",
			name, fs.ErrInvalid, wake.MaxProblemName)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.OwnProblems, name)
	if strings.TrimSpace(text) == "" {
		return nil
	}
	if len(h.OwnProblems) >= wake.MaxOwnProblems {
		return fmt.Errorf("set problem %q: %w: a function has at most %d problems; name several things in one text",
			name, fs.ErrInvalid, wake.MaxOwnProblems)
	}

	if h.OwnProblems == nil {
		h.OwnProblems = map[string]string{}
	}
	h.OwnProblems[name] = text
	return nil
}

// Secret implements wake.Outbound.
func (h *Host) Secret(name string) (string, error) {
	if v, ok := h.Secrets[name]; ok {
		return v, nil
	}
	return "", fmt.Errorf("secret %s is not set; add it to waketest.Host.Secrets: %w", name, fs.ErrNotExist)
}

// NewHost returns a Host that holds the given files, a map from absolute paths to contents. A path
// that ends in a slash is a directory. now supplies file timestamps; if it is nil, they are all
// [Time].
func NewHost(files map[string]string, now func() time.Time) *Host {
	if now == nil {
		now = func() time.Time { return Time }
	}
	h := &Host{mu: new(sync.Mutex), files: memfs.New(memfs.Options{
		UID: owner, GID: owner, Now: now, MaxFile: maxFile,
		NewContent: func() memfs.Content { return new(content) },
	})}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := h.files.Put(name, files[name]); err != nil {
			panic(fmt.Sprintf("waketest: cannot create %s: %v", name, err))
		}
	}
	return h
}
