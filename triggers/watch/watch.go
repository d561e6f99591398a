package watch

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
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

// Next returns the oldest unacknowledged events. It returns none if none arrives within 20 seconds
// or, with NoWait, if there is none.
func (w *Watches) Next(ctx context.Context, q funcapi.WatchRequest) ([]funcapi.WatchEvent, error) {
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
		return []funcapi.WatchEvent{}, err
	}

	next := func() ([]funcapi.WatchEvent, error) {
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

func ruleOf(q *funcapi.WatchRequest) (*script.Rule, error) {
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
func (w *Watches) poll(ctx context.Context, name string, ready bool, q *funcapi.WatchRequest) ([]funcapi.WatchEvent, error) {
	w.renew(name, q.Keep)
	defer w.renew(name, q.Keep)
	if q.Busy {
		return []funcapi.WatchEvent{}, nil
	}

	soon := ctx // with NoWait, an empty answer must not be the result of a stall
	if !q.NoWait {
		var cancel context.CancelFunc
		soon, cancel = context.WithTimeout(ctx, WatchPoll)
		defer cancel()
	}
	events, err := w.await(soon, query{name: name, ready: ready, wait: !q.NoWait, one: q.One})
	if soon.Err() != nil {
		return []funcapi.WatchEvent{}, ctx.Err()
	}
	return events, err
}

// begin registers a watch if it is new or its rule has changed.
func (w *Watches) begin(ctx context.Context, name string, match fs.Match, q *funcapi.WatchRequest) error {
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
		Trigger: fs.Trigger{Name: name, Version: fs.WatchVersion, Disabled: true, Idle: !q.Keep, On: []fs.Match{match}},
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
