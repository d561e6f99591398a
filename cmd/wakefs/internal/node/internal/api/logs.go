package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/calllog"
)

// ownLogs is the stream by which a node reads another's part of the function log. Its request is
// that of "trigger.logs".
const ownLogs admin.Stream[admin.LogsRequest, admin.Entry] = "trigger.logs.own"

// ownLogsWait is the timeout for reading other nodes' parts.
const ownLogsWait = 2 * time.Second

// logHandlers read the function log, which is spread over the current and former leaders.
type logHandlers struct {
	session fs.Meta
	output  *calllog.Log
	router  *metarouter.Router
	peers   *peers.Set
	log     *slog.Logger
}

// parseLogsRequest decodes a request and returns it with its filter.
func parseLogsRequest(req []byte) (q admin.LogsRequest, match func(*funcapi.Entry) bool, err error) {
	if err := json.Unmarshal(req, &q); err != nil {
		return q, nil, fs.E("call", fs.KindInvalid, "", err)
	}
	grep, err := regexp.Compile(q.Grep)
	if err != nil {
		return q, nil, fs.E("logs", fs.KindInvalid, "", err)
	}
	return q, func(e *funcapi.Entry) bool {
		ofFunction := q.Trigger == "" || e.Trigger == q.Trigger
		hasResult := !q.Failed || slices.Contains(failures, e.Result)
		if !ofFunction || !hasResult || !ofInvocation(e, q.Invocation) || e.Time.Before(q.Since) {
			return false
		}
		return q.Grep == "" || grep.MatchString(e.Path) || grep.MatchString(e.Error) ||
			grep.MatchString(e.Output) || slices.ContainsFunc(e.Paths, grep.MatchString)
	}, nil
}

// ofInvocation reports whether an entry is about an invocation. The ID 0 matches all entries.
func ofInvocation(e *funcapi.Entry, id uint64) bool {
	return id == 0 || e.Invocation == id || slices.Contains(e.Batch, id)
}

// gather returns the matching entries of all nodes in the order they were written, and the number
// of this node's next entry.
func (h *logHandlers) gather(ctx context.Context, q admin.LogsRequest,
	match func(*funcapi.Entry) bool,
) (list []funcapi.Entry, next uint64) {
	list, next = h.search(q, match)
	q.Follow = false
	var mu sync.Mutex // guards list
	h.askOthers(ctx, func(ctx context.Context, node *wire.Admin) error {
		var theirs []funcapi.Entry
		err := ownLogs.Each(ctx, node, q, func(e admin.Entry) error {
			theirs = append(theirs, e.Entry)
			return nil
		})
		if err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		list = newestOf(append(list, theirs...), q.Last)
		return nil
	})
	return list, next
}

// search returns the matching entries of this node, and the number of its next entry.
func (h *logHandlers) search(q admin.LogsRequest, match func(*funcapi.Entry) bool) ([]funcapi.Entry, uint64) {
	list, next, err := h.output.Search(q.Trigger, q.Last, match)
	if err != nil {
		h.log.Warn("cannot read a file of the function log; its entries are left out", "err", err)
	}
	return list, next
}

// newestOf sorts the entries of several nodes, and returns what a search for the last n would.
func newestOf(list []funcapi.Entry, n int) []funcapi.Entry {
	slices.SortStableFunc(list, func(a, b funcapi.Entry) int { return a.Time.Add(a.Wall).Compare(b.Time.Add(b.Wall)) })
	found := calllog.Found{Last: n}
	for i := range slices.Backward(list) {
		if !found.Add(&list[i]) {
			break
		}
	}
	return found.Entries()
}

// askOthers calls ask for all other reachable nodes at once, and waits for them. The journal in the
// file system has the entries of a node that does not respond.
func (h *logHandlers) askOthers(ctx context.Context, ask func(context.Context, *wire.Admin) error) {
	if !h.router.Others() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownLogsWait)
	defer cancel()
	m, err := h.session.ClusterMap(ctx)
	if err != nil {
		return
	}

	reachable := peers.Loads(&m)
	var requests sync.WaitGroup
	for _, o := range h.router.Nodes() {
		if _, ok := reachable[o.ID]; !ok || o.ID == h.peers.Self() || o.Addr == "" {
			continue
		}
		requests.Go(func() {
			node := h.peers.Admin(o.Addr)
			defer node.Close()
			if err := ask(ctx, node); err != nil {
				h.log.Debug("cannot read a node's part of the function log", "node", o.Name, "id", o.ID, "err", err)
			}
		})
	}
	requests.Wait()
}

// logsHere serves ownLogs.
func (h *logHandlers) logsHere(_ context.Context, req []byte, w io.Writer) error {
	q, match, err := parseLogsRequest(req)
	if err != nil {
		return err
	}
	list, _ := h.search(q, match)
	for _, e := range list {
		if err := writeLine(w, admin.Entry{Entry: e}); err != nil {
			return err
		}
	}
	return nil
}

// failures are the results that LogsRequest.Failed selects.
var failures = []string{funcapi.ResultFailed, funcapi.ResultDead, funcapi.ResultRefused}

// triggerLogs streams entries of the function log.
func (h *triggerHandlers) triggerLogs(ctx context.Context, req []byte, w io.Writer) error {
	q, match, err := parseLogsRequest(req)
	if err != nil {
		return err
	}
	if q.Trigger != "" {
		if _, err := h.findSaved(ctx, q.Trigger); err != nil {
			last := admin.LogsRequest{Trigger: q.Trigger, Last: 1}
			if entries, _ := h.logs.search(last, func(*funcapi.Entry) bool { return true }); len(entries) == 0 {
				return err
			}
		}
	}
	entries, at := h.logs.gather(ctx, q, match)
	for {
		for i := range entries {
			if err := writeLine(w, admin.Entry{Entry: entries[i]}); err != nil {
				return fmt.Errorf("the client has disconnected: %w", err)
			}
		}
		if !q.Follow {
			return nil
		}
		if err := h.output.Wait(ctx, at); err != nil {
			return nil // the node is stopping or the client has gone
		}
		entries, at = h.output.Since(at, match)
	}
}
