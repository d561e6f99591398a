package api

import (
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/activity"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/dispatch"
)

// An inheritance records whether this leader has read the calls of former leaders. Their own logs
// may be unreachable, but the journals in the file system have a summary of each call.
type inheritance struct {
	mu      sync.Mutex
	doneFor *dispatch.Dispatcher // which stands for a period of leadership
	retryAt time.Time
}

const (
	journalTail    = 64 << 10 // bytes that are read for each function
	inheritTimeout = 2 * time.Second
	inheritRetry   = 10 * time.Second
)

// inherit adds the calls of former leaders to the activity, once in each period of leadership. It
// reports whether that is done.
func (h *triggerHandlers) inherit(ctx context.Context) bool {
	state, period := h.inheritance, h.dispatcher()
	state.mu.Lock()
	defer state.mu.Unlock()
	if state.doneFor == period || !h.logs.router.Others() {
		return true
	}
	if time.Now().Before(state.retryAt) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inheritTimeout)
	defer cancel()
	calls, since, err := h.readJournals(ctx)
	own := h.output.Newest(activity.MaxCalls, func(*funcapi.Entry) bool { return true })
	h.activity.Inherit(calls, own, since)
	if err != nil {
		h.logs.log.Debug("cannot read all calls of former leaders; retrying later", "err", err)
		state.retryAt = time.Now().Add(inheritRetry)
		return false
	}
	state.doneFor = period
	return true
}

// readJournals returns the newest calls of all functions, and the time from which none is missing.
// With an error, it returns those that it could read.
func (h *triggerHandlers) readJournals(ctx context.Context) (
	all []funcapi.Entry, since time.Time, err error,
) {
	list, err := h.functions(ctx)
	for i := 0; i < len(list) && ctx.Err() == nil; i++ {
		t := &list[i]
		text, failed := h.journalTail(ctx, t)
		err = errors.Join(err, failed)
		calls := funcapi.ParseJournal(string(text), t.Name, t.Owner.UID)
		calls = slices.DeleteFunc(calls, func(e funcapi.Entry) bool {
			return e.Time.Add(e.Wall).After(time.Unix(0, h.clock()).Add(time.Minute))
		})
		if len(text) == journalTail && len(calls) > 0 && calls[0].Time.After(since) {
			since = calls[0].Time
		}
		all = append(all, calls...)
		if len(all) > 4*activity.MaxCalls {
			slices.SortFunc(all, activity.NewestFirst)
			all = all[:2*activity.MaxCalls]
		}
	}
	return all, since, errors.Join(err, ctx.Err())
}

// journalTail returns the end of a function's journal, as far as that is its present owner's.
func (h *triggerHandlers) journalTail(ctx context.Context, t *fs.Trigger) (text []byte, err error) {
	for _, name := range []string{calllog.LogFile, "1.log"} {
		a, err := h.files.Resolve(ctx, path.Join(calllog.LogDir, t.Name, name), false)
		if kind := fs.KindOf(err); kind == fs.KindNotFound || kind == fs.KindNotDir {
			break
		}
		if err != nil || !a.IsRegular() || a.UID != t.Owner.UID {
			return text, err
		}
		f, a, err := h.files.Open(ctx, &t.Owner, a.Ino, client.Read)
		if err != nil {
			return text, err
		}
		part := make([]byte, min(a.Size, int64(journalTail-len(text))))
		n, err := f.ReadAt(ctx, part, a.Size-int64(len(part)))
		if err := errors.Join(err, f.Release(ctx)); err != nil {
			return text, err
		}
		text = append(part[:n], text...)
	}
	return text, nil
}
