package cli

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// This file runs the command of --exec, and decides what its end means for the event.

// A commandError is the failure of the command itself.
type commandError syscall.WaitStatus

func (e commandError) Error() string {
	if status := syscall.WaitStatus(e); status.Signaled() {
		return "signal: " + status.Signal().String()
	}
	return fmt.Sprint("exit status ", syscall.WaitStatus(e).ExitStatus())
}

// isStop reports whether the command has got a signal that may be on its way to the watch too, as
// from a terminal or systemd.
func (e commandError) isStop() bool {
	status := syscall.WaitStatus(e)
	sig := status.Signal()
	if status.Exited() { // a shell's report
		sig = syscall.Signal(status.ExitStatus() - 128)
	}
	return sig == syscall.SIGINT || sig == syscall.SIGTERM || sig == syscall.SIGHUP
}

var errHoldLost = errors.New("the watch was released or removed")

// exec makes one attempt at an event that came with a. It returns 1 if the event has ended.
func (w *watcher) exec(ctx context.Context, e *funcapi.WatchEvent, a *watchAnswer) (ended int, err error) {
	if w.onlyWhole && e.Type != fs.EventArrive.String() { // queued under an earlier --on
		w.say("skipped %s %s: without --on, --exec runs only on whole files", e.Type, readable(e.Path))
		w.q.Done = append(w.q.Done, e.ID)
		return 1, nil
	}
	if err := w.checkMount(ctx, a.mount); err != nil {
		return 0, err
	}
	w.inOutage = false

	hadOutage, err := w.attend(ctx, a, func(ctx context.Context) error { return w.runCommand(ctx, e, a.mount) })
	failure, hasFailed := errors.AsType[commandError](err)
	if hasFailed && failure.isStop() {
		_ = fs.Sleep(ctx, time.Second) // ctx is looked at below
	}
	if hasFailed && w.q.Keep && !hadOutage {
		hadOutage = w.hadOutage(ctx, a)
	}

	about := fmt.Sprintf("%s %s", e.Type, readable(e.Path))
	switch {
	case err == nil:
		w.q.Done = append(w.q.Done, e.ID)
		return 1, nil
	case ctx.Err() != nil || errors.Is(err, errHoldLost):
		w.say("the command for %s was stopped: %v", about, err)
		return 0, nil
	case !hasFailed:
		return 0, fmt.Errorf("cannot run the command of --exec for %s: %w", about, err)
	case w.q.Keep && hadOutage:
		w.say("the command of --exec failed for %s during an outage: %v; that uses no attempt", about, err)
		return 0, fs.Sleep(ctx, watchRetry)
	}
	if syscall.WaitStatus(failure).Signal() == syscall.SIGTERM {
		err = fmt.Errorf(`%w; if the script kills itself with trap 'kill 0' EXIT, write trap 'trap "" TERM; kill 0' EXIT`, err)
	}
	return w.useAttempt(ctx, e, a, fmt.Errorf("the command of --exec failed for %s: %w", about, err))
}

// useAttempt counts a failure, and gives up on the event or pauses before the next attempt.
func (w *watcher) useAttempt(ctx context.Context, e *funcapi.WatchEvent, a *watchAnswer, failure error) (ended int, err error) {
	if w.attempts == 0 {
		next := "with --name the next watch would begin with this event"
		if w.q.Keep {
			next = "the next watch of this name begins with this event"
		}
		return 0, fmt.Errorf("%w. The watch has ended: %s, and with --attempts N it skips an event after N tries",
			failure, next)
	}

	isCounted := a.Leadership != "" // by the leader
	f := funcapi.WatchFailure{ID: e.ID, Attempt: e.Attempts, Error: errors.Unwrap(failure).Error()}
	if !isCounted && w.last.ID == e.ID {
		f.Attempt = w.last.Attempt + 1
	}
	tried := int(f.Attempt) + 1
	f.GiveUp = tried >= w.attempts
	w.last = f
	if isCounted {
		w.failed = &f
		_, _ = w.send(ctx, true) // after an error, the next request carries it
	}

	skipped := fmt.Sprintf("%v; after %s the event is skipped", failure, english.Plural(tried, "attempt", ""))
	switch {
	case !f.GiveUp:
		return 0, fs.Sleep(ctx, min(time.Second<<min(tried-1, 6), time.Minute))
	case isCounted:
		w.say("%s, and kept as a dead letter: `%s` runs it again", skipped, w.commandLine("retry", fmt.Sprint(e.ID)))
	default:
		w.say("%s", skipped)
		w.q.Done = append(w.q.Done, e.ID)
	}
	return 1, nil
}

// hadOutage reports whether the node, the leader or the mount is gone, or is not the one that was
// there when a came.
func (w *watcher) hadOutage(ctx context.Context, a *watchAnswer) bool {
	now, err := w.send(ctx, true)
	isSameMount := a.mount == "" || w.mounted.isUnchanged(ctx, a.mount)
	return err != nil || now.Leadership != a.Leadership || !isSameMount
}

// heartbeatEvery is the time between requests while a command runs.
const heartbeatEvery = 5 * time.Second

// attend calls run, and sends heartbeats meanwhile. They keep an ephemeral watch alive, show an
// outage that is over before the command is, and stop the command if a person ends the hold.
func (w *watcher) attend(ctx context.Context, a *watchAnswer, run func(context.Context) error) (hadOutage bool, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		for fs.Sleep(ctx, heartbeatEvery) == nil {
			now, err := w.send(ctx, true)
			if err != nil && ctx.Err() == nil {
				hadOutage = true
			}
			if err == nil && now.Leadership != "" && now.Holder.ID != a.Holder.ID {
				stop(errHoldLost)
			}
		}
	})

	err = run(ctx)
	stop(nil)
	heartbeats.Wait()
	return hadOutage, err
}

// runCommand runs the command once. For a durable watch, it returns only when all its processes
// have ended, except for the daemons of a command that has succeeded.
func (w *watcher) runCommand(ctx context.Context, e *funcapi.WatchEvent, mount string) (err error) {
	vars := []string{
		"WAKEFS_EVENT=" + e.Type, "WAKEFS_PATH=" + e.Path, "WAKEFS_OLD_PATH=" + e.OldPath, fmt.Sprint("WAKEFS_SIZE=", e.Size),
	}
	if mount != "" {
		vars = append(vars, "WAKEFS_FILE="+filepath.Join(mount, e.Path))
	}
	sh, err := exec.LookPath("sh")
	if err != nil {
		return err
	}
	if err := w.family.StartCommand(sh, []string{"sh", "-c", w.command}, environWith(vars...)); err != nil {
		return err
	}
	defer func() {
		if failure := w.family.Release(); failure != nil {
			err = errors.Join(err, failure)
		}
	}()

	status, err := w.family.Wait(ctx)
	switch {
	case err != nil:
	case status.ExitStatus() != 0:
		err = commandError(status)
	case w.q.Keep:
		err = w.awaitBackground(ctx, e)
	}
	if err == nil || (!w.q.Keep && ctx.Err() == nil) {
		return err
	}

	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if left := w.family.End(); left != nil {
		w.hold.isClaimed = false // it must not be released,
		w.hold.isUnsure = true   // and a successor needs the proof
		return left
	}
	return err
}

// backgroundNotice is how long a watch waits for background processes before it says so.
const backgroundNotice = 5 * time.Second

func (w *watcher) awaitBackground(ctx context.Context, e *funcapi.WatchEvent) error {
	notice := time.AfterFunc(backgroundNotice, func() {
		w.say("the command for %s has exited, and the watch waits for its background processes; "+
			"start those that should stay with setsid", readable(e.Path))
	})
	defer notice.Stop()
	return w.family.Await(ctx)
}
