package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/node/internal/metarouter"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/triggers"
)

// The log of functions is where they were called from: on the node that leads, and on those that led before.

// ownLogs is the name of the stream by which one node asks another for what that has of the log. It is asked as "trigger.logs" is.
const ownLogs = "trigger.logs.own"

// ownLogsWait is how long the log waits for other nodes' parts.
const ownLogsWait = 2 * time.Second

// logHandlers read the function log, which is spread over the current and former leaders.
type logHandlers struct {
	session fs.Meta
	output  *triggers.Log
	router  *metarouter.Router
	peers   *peers.Set
	log     *slog.Logger
}

// readLogs reads what is asked of the log, and makes a filter of it.
func readLogs(req []byte) (q admin.LogsRequest, match func(*triggers.Entry) bool, err error) {
	if err := json.Unmarshal(req, &q); err != nil {
		return q, nil, fs.E("call", fs.KindInvalid, "", err)
	}
	grep, err := regexp.Compile(q.Grep)
	if err != nil {
		return q, nil, fs.E("logs", fs.KindInvalid, "", err)
	}
	return q, func(e *triggers.Entry) bool {
		return (q.Trigger == "" || e.Trigger == q.Trigger) && (q.Invocation == 0 || e.Invocation == q.Invocation || slices.Contains(e.Batch, q.Invocation)) &&
			!e.Time.Before(q.Since) && (!q.Failed || slices.Contains(failures, e.Result)) &&
			(q.Grep == "" || grep.MatchString(e.Path) || grep.MatchString(e.Error) || grep.MatchString(e.Output) || slices.ContainsFunc(e.Paths, grep.MatchString))
	}, nil
}

// logged returns what the nodes have of the log, in the order in which they were written, and where this node's goes on.
func (h *logHandlers) logged(ctx context.Context, q admin.LogsRequest, match func(*triggers.Entry) bool) (list []triggers.Entry, next uint64) {
	list, next = h.output.Since(0, match)
	if !h.router.Others() {
		return lastOf(list, q.Last), next
	}
	ctx, cancel := context.WithTimeout(ctx, ownLogsWait)
	defer cancel()
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return lastOf(list, q.Last), next
	}
	well := peers.Loads(&m)
	q.Follow = false
	req, _ := json.Marshal(q) // it came as JSON
	var asked sync.WaitGroup
	var mu sync.Mutex // guards list
	for _, o := range h.router.Nodes() {
		if _, ok := well[o.ID]; !ok || o.ID == h.peers.Self() || o.Addr == "" {
			continue // what it has is in the file system too
		}
		asked.Go(func() {
			node := h.peers.Admin(o.Addr)
			defer node.Close()
			var lines []byte
			err := node.Stream(ctx, ownLogs, req, func(part []byte) error {
				lines = append(lines, part...)
				return nil
			})
			if err != nil {
				h.log.Debug("a node does not tell its part of the log", "node", o.Name, "id", o.ID, "err", err)
				return
			}
			var theirs []triggers.Entry
			for line := range bytes.Lines(lines) {
				var e triggers.Entry
				if json.Unmarshal(line, &e) == nil {
					theirs = append(theirs, e)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			list = append(list, theirs...)
		})
	}
	asked.Wait()
	slices.SortStableFunc(list, func(a, b triggers.Entry) int { return a.Time.Add(a.Wall).Compare(b.Time.Add(b.Wall)) })
	return lastOf(list, q.Last), next
}

// lastOf returns the last n entries; all for 0.
func lastOf(list []triggers.Entry, n int) []triggers.Entry {
	if n > 0 {
		list = list[max(0, len(list)-n):]
	}
	return list
}

// logsHere answers ownLogs.
func (h *logHandlers) logsHere(_ context.Context, req []byte, w io.Writer) error {
	q, match, err := readLogs(req)
	if err != nil {
		return err
	}
	list, _ := h.output.Since(0, match)
	for _, e := range lastOf(list, q.Last) {
		if err := writeLine(w, admin.Entry{Entry: e}); err != nil {
			return err
		}
	}
	return nil
}

// failures are the results of entries that say what went wrong.
var failures = []string{"failed", "dead", "refused"}

// triggerLogs streams entries of the log.
func (h *triggerHandlers) triggerLogs(ctx context.Context, req []byte, w io.Writer) error {
	q, match, err := readLogs(req)
	if err != nil {
		return err
	}
	if q.Trigger != "" {
		if _, err := h.find(ctx, q.Trigger); err != nil {
			known := func(e *triggers.Entry) bool { return e.Trigger == q.Trigger }
			if entries, _ := h.output.Since(0, known); len(entries) == 0 {
				return err
			}
		}
	}
	entries, at := h.logs.logged(ctx, q, match)
	for {
		for i := range entries {
			if err := writeLine(w, admin.Entry{Entry: entries[i]}); err != nil {
				return fmt.Errorf("the reader is gone: %w", err)
			}
		}
		if !q.Follow {
			return nil
		}
		if err := h.output.Wait(ctx, at); err != nil {
			return nil // the node stops, or nobody reads any more
		}
		entries, at = h.output.Since(at, match)
	}
}
