package api

import (
	"context"
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/watch"
)

// watchHandlers serve `wakefs watch`.
type watchHandlers struct {
	session     fs.Meta
	watches     func() *watch.Watches
	mountPoint  string
	awaitCaches func(context.Context) error // see meta.Node.AwaitCaches
}

// watch returns the next events, once every mount shows what they report.
func (h *watchHandlers) watch(ctx context.Context, q funcapi.WatchRequest) (a admin.WatchAnswer, err error) {
	a.Events, err = h.watches().Next(ctx, q)
	if err == nil && len(a.Events) > 0 {
		err = h.awaitCaches(ctx)
	}
	return a, err
}

// watchList returns the named watches.
func (h *watchHandlers) watchList(ctx context.Context, _ struct{}) ([]admin.Watch, error) {
	registered, err := h.session.Triggers(ctx)
	if err != nil {
		return nil, err
	}
	list := []admin.Watch{}
	for i := range registered {
		t := &registered[i]
		name, ok := registry.NamedWatch(t)
		if !ok {
			continue
		}
		w := admin.Watch{Name: name, On: strings.Join(registry.RuleTexts(t), "; "), Waiting: t.Stats.Backlog, Dead: t.Stats.Dead}
		if w.Holder, err = watch.HolderOf(ctx, h.session, t.Name); err != nil {
			return nil, err
		}

		first, err := h.session.Waiting(ctx, t.Name, 0, 1, false)
		if err != nil {
			return nil, err
		}
		if len(first) > 0 {
			w.Oldest = time.Unix(0, first[0].Event.Time)
		}
		list = append(list, w)
	}
	return list, nil
}

// withMountPoint adds this node's mount point to the leader's response, because the watching
// program reads the files on this machine.
func (h *watchHandlers) withMountPoint(next call) call {
	return func(ctx context.Context, req []byte) ([]byte, error) {
		b, err := next(ctx, req)
		if err != nil {
			return nil, err
		}
		var a admin.WatchAnswer
		if err := json.Unmarshal(b, &a); err != nil {
			return nil, err
		}
		a.Mount, a.RawMount = h.mountPoint, nil
		if !utf8.ValidString(a.Mount) {
			a.RawMount = []byte(a.Mount)
		}
		return json.Marshal(a)
	}
}

// watchLetters returns the named watches, with only the number of their dead letters. It works on
// any node.
func (h *statusHandlers) watchLetters(ctx context.Context) (list []admin.Watch, err error) {
	registered, err := h.session.Triggers(ctx)
	for i := range registered {
		if name, ok := registry.NamedWatch(&registered[i]); ok {
			list = append(list, admin.Watch{Name: name, Dead: registered[i].Stats.Dead})
		}
	}
	return list, err
}
