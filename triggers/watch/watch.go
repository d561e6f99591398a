package watch

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/run/chain"
	"github.com/wakefs/wakefs/triggers/script"
)

// Watches deliver file events to programs outside the cluster. A watch is a registration without a
// script. The metadata queues its events like a function's, durably and in order, and the client
// takes them from that queue.
type Watches struct {
	meta  fs.Meta
	judge *admit.Judge
	clock func() int64

	leadership string // see Hold
	letters    letterIndex

	mu   sync.Mutex
	idle map[string]*time.Timer // expiry timers of the ephemeral watches
}

// NewWatches returns the watches of a node. The clients of ephemeral watches that an earlier leader
// has served get the usual time to return. The third argument is not used.
func NewWatches(ctx context.Context, meta fs.Meta, _ func(fs.Ino) bool, clock func() int64) (*Watches, error) {
	w := &Watches{meta: meta, judge: &admit.Judge{Meta: meta}, clock: clock, idle: make(map[string]*time.Timer)}
	w.leadership = rand.Text()
	w.letters.byTrigger = make(map[string]map[string][]fs.InvocationID)

	list, err := meta.Triggers(ctx)
	for _, t := range list {
		if registry.IsRegisteredWatch(&t) && t.Idle {
			w.renew(t.Name, false)
		}
	}
	return w, err
}

const (
	WatchPage   = 256
	WatchPoll   = 20 * time.Second // long-poll timeout of Next
	WatchExpiry = 5 * time.Minute  // an ephemeral watch expires after this long without a request
)

// WatchRequest asks for the next events of a watch. The first request creates the watch.
type WatchRequest struct {
	Name string `json:"name"` // of the watch
	// durable: keep events while no client is connected
	Keep   bool     `json:"keep,omitempty"`
	Events string   `json:"events"` // event types, as in //wake:on
	Globs  []string `json:"globs"`  // as in //wake:on
	// acknowledges events, which are not delivered again
	Done   []fs.InvocationID `json:"done,omitempty"`
	NoWait bool              `json:"no_wait,omitempty"` // return at once if there are no events
	Busy   bool              `json:"busy,omitempty"`    // keep-alive only: return no events
	Forget bool              `json:"forget,omitempty"`  // remove the watch instead
	// Started says that the client has used the watch before. If an ephemeral one has ended since,
	// the request fails, because a new one would hide the gap.
	Started bool `json:"started,omitempty"`
	// One asks for a single event, so that the next is judged when its turn has come. A leader of
	// release 0.8.0 ignores it.
	One bool `json:"one,omitempty"`
}

// WatchEvent is an event as a watch delivers it.
type WatchEvent struct {
	ID      fs.InvocationID `json:"id"`
	Type    string          `json:"type"`
	Path    string          `json:"path"`
	OldPath string          `json:"old_path,omitempty"`
	Ino     fs.Ino          `json:"ino"`
	Mode    uint32          `json:"mode"`
	Size    int64           `json:"size_bytes"`
	UID     uint32          `json:"uid"`
	GID     uint32          `json:"gid"`
	Time    time.Time       `json:"time"`
	Chain   []string        `json:"chain"` // functions that led to it, earliest first

	Attempts uint32 `json:"attempts,omitempty"` // that have failed so far

	// The bytes of Path and OldPath, if they are not UTF-8: JSON strings cannot hold those.
	RawPath    []byte `json:"path_base64,omitempty"`
	RawOldPath []byte `json:"old_path_base64,omitempty"`
}

// Paths returns Path and OldPath as the file system has them, also after a trip through JSON.
func (e *WatchEvent) Paths() (path, oldPath string) {
	return cmp.Or(string(e.RawPath), e.Path), cmp.Or(string(e.RawOldPath), e.OldPath)
}

// rawPath returns the bytes of a path that JSON would alter, and nil for any other.
func rawPath(p string) []byte {
	if utf8.ValidString(p) {
		return nil
	}
	return []byte(p)
}

// EventOf returns the event of an invocation.
func EventOf(inv *fs.Invocation) WatchEvent {
	e := &inv.Event
	return WatchEvent{
		ID: inv.ID, Type: e.Type.String(), Path: e.Path, OldPath: e.OldPath, Ino: e.Ino, Mode: e.Mode, Size: e.Size,
		UID: e.UID, GID: e.GID, RawPath: rawPath(e.Path), RawOldPath: rawPath(e.OldPath),
		Time: time.Unix(0, e.Time), Chain: append([]string{}, chain.Names(e.Chain)...), Attempts: inv.Attempt,
	}
}

// Next returns the oldest unacknowledged events. It returns none if none arrives within 20 seconds
// or, with NoWait, if there is none.
func (w *Watches) Next(ctx context.Context, q WatchRequest) ([]WatchEvent, error) {
	name, err := triggerOf(q.Name)
	if err != nil {
		return nil, err
	}
	if q.Forget {
		return nil, w.forget(ctx, name)
	}
	rule, err := ruleOf(&q)
	if err != nil {
		return nil, err
	}
	if err := w.done(ctx, name, q.Done, q.Keep); err != nil || q.Keep && q.Busy {
		return []WatchEvent{}, err
	}

	next := func() ([]WatchEvent, error) {
		if err := w.begin(ctx, name, registry.MatchOf(rule), &q); err != nil {
			return nil, err
		}
		return w.poll(ctx, name, rule.Ready, &q)
	}
	if q.Keep {
		return w.nextUnlessHeld(ctx, name, &q, next)
	}
	return next()
}

// triggerOf returns the name under which a watch is registered.
func triggerOf(watch string) (string, error) {
	if watch == "" || strings.ContainsAny(watch, "/\x00") {
		return "", fs.Errorf("watch", fs.KindInvalid, "", "invalid watch name %q", watch)
	}
	return registry.WatchPrefix + watch, nil
}

func ruleOf(q *WatchRequest) (*script.Rule, error) {
	rule, err := script.ParseRule(q.Events, q.Globs)
	if err != nil {
		return nil, fs.E("watch", fs.KindInvalid, "", err)
	}
	if rule.SelectsFolders() {
		return nil, fs.Errorf("watch", fs.KindInvalid, "",
			"only a function can wait for a folder; end the glob in /** for everything in that folder")
	}
	return rule, nil
}

// poll returns the events that a request asks for, and keeps an ephemeral watch alive.
func (w *Watches) poll(ctx context.Context, name string, ready bool, q *WatchRequest) ([]WatchEvent, error) {
	w.renew(name, q.Keep)
	defer w.renew(name, q.Keep)
	if q.Busy {
		return []WatchEvent{}, nil
	}

	soon := ctx // with NoWait, an empty answer must not be the result of a stall
	if !q.NoWait {
		var cancel context.CancelFunc
		soon, cancel = context.WithTimeout(ctx, WatchPoll)
		defer cancel()
	}
	events, err := w.await(soon, query{name: name, ready: ready, wait: !q.NoWait, one: q.One})
	if soon.Err() != nil {
		return []WatchEvent{}, ctx.Err()
	}
	return events, err
}

// begin registers a watch if it is new or its rule has changed.
func (w *Watches) begin(ctx context.Context, name string, match fs.Match, q *WatchRequest) error {
	list, err := w.meta.Triggers(ctx)
	if err != nil {
		return err
	}
	w.judge.Arrivals.Trim(list)
	exists := slices.ContainsFunc(list, func(t fs.Trigger) bool { return t.Name == name })
	if q.Started && !q.Keep && !exists {
		return fs.Errorf("watch", fs.KindNotFound, "", "the watch was silent for %v and has ended, so it has missed "+
			"events; use --name for one that keeps them", WatchExpiry)
	}
	for i := range list {
		if t := &list[i]; t.Name == name {
			if t.Source != 0 {
				return errFunctionsName(name)
			}
			if len(t.On) == 1 && registry.SameMatch(t.On[0], match) {
				return nil
			}
		}
	}
	// Disabled keeps the dispatcher from running it. Idle marks an ephemeral watch.
	tx := &fs.Tx{Time: w.clock(), Ops: []fs.Op{&fs.PutTrigger{
		Trigger: fs.Trigger{Name: name, Version: "watch", Disabled: true, Idle: !q.Keep, On: []fs.Match{match}},
		Source:  []byte("no script"),
	}}}
	_, err = w.meta.Propose(ctx, tx, fs.Committed)
	return err
}

func errFunctionsName(name string) error {
	return fs.Errorf("watch", fs.KindExists, name, "a function has this name: choose another")
}

// renew restarts the expiry timer of an ephemeral watch.
func (w *Watches) renew(name string, keep bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t := w.idle[name]; t != nil {
		t.Stop()
		delete(w.idle, name)
	}
	if !keep {
		w.idle[name] = time.AfterFunc(WatchExpiry, func() {
			ctx, cancel := context.WithTimeout(context.Background(), WatchPoll)
			defer cancel()
			_ = w.forget(ctx, name) // on error, the next leader removes it
		})
	}
}

// forget removes a watch with its events, dead letters and hold. Removing an unknown watch
// succeeds.
func (w *Watches) forget(ctx context.Context, name string) error {
	w.mu.Lock()
	if t := w.idle[name]; t != nil {
		t.Stop()
		delete(w.idle, name)
	}
	w.mu.Unlock()
	list, err := w.meta.Triggers(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(list, func(t fs.Trigger) bool { return t.Name == name && !registry.IsRegisteredWatch(&t) }) {
		return errFunctionsName(name)
	}

	if _, err := registry.DropWaiting(ctx, w.meta, name, w.clock); err != nil {
		return registry.IgnoreGone(err)
	}
	if _, err := w.requeueAll(ctx, name, true); err != nil {
		return registry.IgnoreGone(err)
	}
	if _, err := w.release(ctx, name, ""); err != nil {
		return err
	}
	return registry.IgnoreGone(w.commit(ctx, &fs.DropTrigger{Name: name}))
}
