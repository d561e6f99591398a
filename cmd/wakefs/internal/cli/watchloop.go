package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/holder"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// watcher is the client side of a watch.
type watcher struct {
	q        funcapi.WatchRequest // Done has the handled events that the leader has yet to confirm
	command  string
	attempts int
	count    int
	once     bool
	json     bool
	at       node.AttachConfig // a remote node; the local one if Addr is empty
	mount    string            // the local mount point, if ownMount
	ownMount bool              // --mount was given
	out      io.Writer
	errs     io.Writer

	onlyWhole bool // --exec has chosen the events, in place of --on

	hold     hold
	failed   *funcapi.WatchFailure // an attempt that the leader has yet to confirm
	last     funcapi.WatchFailure  // the latest failed attempt, for a leader that counts none
	family   *holder.Family
	mounted  mountCheck
	inOutage bool // it has been reported
}

// A watchAnswer is the response to either call of a watch. An ephemeral one has no Leadership.
type watchAnswer struct {
	funcapi.WatchHold
	mount string // local
}

// callFor sends a request to the local node, or to the one named by --node.
func callFor[Q, A any](ctx context.Context, w *watcher, method admin.Method[Q, A], q Q) (a A, err error) {
	if w.at.Addr == "" {
		return call(ctx, method, q)
	}

	there, err := node.Ask(ctx, w.at)
	if err == nil {
		defer there.Close()
		w.at.Token = "" // it is spent, or was not needed
		a, err = method.Call(ctx, there, q)
	}
	if isUnavailable(err) {
		err = &exitError{exitNoNode, fmt.Errorf("no node responds at %s: %w", w.at.Addr, err)}
	}
	return a, err
}

// localMount returns where commands find the files, given the mount point of the node.
func (w *watcher) localMount(ofNode string) string {
	switch {
	case w.ownMount || w.at.Addr != "": // a remote node's mount point is meaningless here
		return w.mount
	case through != nil:
		return through.dir
	}
	return ofNode
}

// poll is the request of an ephemeral watch.
func (w *watcher) poll(ctx context.Context, q funcapi.WatchRequest) (a watchAnswer, err error) {
	got, err := callFor(ctx, w, admin.PollWatch, q)
	a.Events = got.Events
	a.mount = w.localMount(cmp.Or(string(got.RawMount), got.Mount))
	return a, err
}

// send reports what became of the last events. Unless the watch is busy, it returns the next.
func (w *watcher) send(ctx context.Context, busy bool) (a watchAnswer, err error) {
	q := w.q
	q.Busy = busy
	if q.Keep {
		a, err = w.sendAsHolder(ctx, q)
	} else {
		a, err = w.poll(ctx, q)
	}
	if err == nil {
		w.q.Done = nil
		w.failed = nil
	}
	return a, err
}

func (w *watcher) hasUnreported() bool { return len(w.q.Done) > 0 || w.failed != nil }

// lastRequestTimeout is how long a watch that ends waits for its node.
const lastRequestTimeout = 5 * time.Second

func (w *watcher) run(ctx context.Context) (err error) {
	if w.command != "" {
		if w.family, err = holder.Adopt(); err != nil {
			return err
		}
	}
	err = w.watch(ctx)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastRequestTimeout) // even after ^C
	defer cancel()
	if !w.q.Keep && (w.q.Started || err == nil) {
		return errors.Join(err, w.forget(ctx))
	}
	if w.hasUnreported() {
		if _, last := w.send(ctx, true); last != nil {
			err = errors.Join(err, fmt.Errorf("the next watch may repeat the last events, because %w", last))
		}
	}
	w.release(ctx)
	return err
}

func (w *watcher) watch(ctx context.Context) error {
	w.q.NoWait = w.once
	w.q.One = w.command != ""
	for left := cmp.Or(w.count, -1); left != 0; {
		ended, isEmpty, err := w.step(ctx, left)
		left -= ended
		switch {
		case ctx.Err() != nil:
			return nil // ^C is the normal way to stop
		case w.outlasts(ctx, err):
		case err != nil || (isEmpty && w.once):
			return err
		default:
			w.inOutage = false
		}
	}
	return nil
}

// step asks for events, and delivers at most limit, if that is positive. It returns how many have
// ended, and whether the watch has none left.
func (w *watcher) step(ctx context.Context, limit int) (ended int, isEmpty bool, err error) {
	a, err := w.send(ctx, false)
	if err != nil {
		return 0, false, err
	}
	w.q.Started = true
	if a.Leadership != "" && a.Holder.ID != w.hold.proof.ID {
		return 0, false, w.standBy(ctx, a.Holder)
	}

	for i := range a.Events {
		e := &a.Events[i]
		e.Path, e.OldPath = e.Paths()
		if w.command != "" { // the next is asked for anew, which reports this one at once
			ended, err = w.exec(ctx, e, &a)
			return ended, false, err
		}

		if err := w.print(e); err != nil {
			return ended, false, err
		}
		w.q.Done = append(w.q.Done, e.ID)
		ended++
		if ended == limit || ctx.Err() != nil {
			break
		}
	}
	return ended, len(a.Events) == 0, nil
}

// watchRetry is the time between a watch's requests while it stands by or its node is unreachable.
const watchRetry = time.Second

// isOutage reports whether err says that a node or its mount is gone, or that the leader changes.
func isOutage(err error) bool {
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.code == exitNoNode
	}
	kind := fs.KindOf(err)
	return kind == fs.KindStale || kind == fs.KindNotLeader || kind == fs.KindCanceled || kind == fs.KindTimeout
}

// outlasts reports whether err is an outage that the watch waits out, and if so pauses. With --once
// it waits only to report an event that would otherwise be repeated.
func (w *watcher) outlasts(ctx context.Context, err error) bool {
	if !isOutage(err) || !w.q.Started || !w.q.Keep || (w.once && !w.hasUnreported()) {
		return false
	}
	if !w.inOutage {
		w.say("%v. The watch resumes when it returns.", err)
	}
	w.inOutage = true
	_ = fs.Sleep(ctx, watchRetry) // the caller looks at ctx
	return true
}

func (w *watcher) say(format string, a ...any) {
	fmt.Fprintf(printable(w.errs), "wakefs: "+format+"\n", a...)
}

func (w *watcher) print(e *funcapi.WatchEvent) error {
	switch {
	case w.json:
		return json.NewEncoder(printable(w.out)).Encode(e)
	case e.OldPath != "" && e.Type == fs.EventRename.String():
		_, err := fmt.Fprintf(w.out, "%s %s → %s\n", e.Type, readable(e.OldPath), readable(e.Path))
		return err
	}
	_, err := fmt.Fprintf(w.out, "%s %s\n", e.Type, readable(e.Path))
	return err
}

func (w *watcher) forget(ctx context.Context) error {
	_, err := w.poll(ctx, funcapi.WatchRequest{Name: w.q.Name, Keep: w.q.Keep, Forget: true})
	return err
}

// commandLine returns a subcommand of watch for this watch, which reaches the same node.
func (w *watcher) commandLine(subcommand string, more ...string) string {
	words := append([]string{"watch", subcommand, w.q.Name}, more...)
	if w.at.Addr == "" {
		return commandLine(words...)
	}

	words = append(words, "--node", w.at.Addr)
	if w.at.State != "" {
		words = append(words, "--state", w.at.State)
	}
	return admin.CommandLine(words...)
}
