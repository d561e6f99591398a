package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// This file is `function wait --file`. It reads the states of `function why`, until no call is to
// come.

const (
	firstFilePoll = 10 * time.Millisecond // doubles up to lastFilePoll
	lastFilePoll  = 500 * time.Millisecond
	// The leader serves one inquiry at a time, so each gets only 1/filePollShare of the time.
	filePollShare = 10
)

// waitForFile returns when a file's calls have ended, and those that they have led to. Unless all
// are done, it prints why to out, and fails.
func waitForFile(ctx context.Context, out io.Writer, q admin.WaitRequest, name string) error {
	at, err := locate(ctx, name)
	if err != nil {
		return err
	}
	q.File = admin.RawPath(at.path)

	i, pending, err := awaitOutcomes(ctx, q)
	if err != nil {
		return err
	}
	list, _ := i.awaited(q.Trigger)
	if len(list) == 0 {
		return &exitError{exitAttention, fmt.Errorf("no rule%s with ready or arrive selects %s; see `wakefs function list`",
			ofFunction(q.Trigger), readable(at.path))}
	}
	isDone := func(o outcome) bool { return o.FileState == fs.FileDone && !i.isInDoubt(o.Trigger) }
	if len(slices.DeleteFunc(list, isDone)) == 0 && i.descent.Unfinished == 0 {
		_, err := call(ctx, admin.AwaitIdle, q) // again, so that every mount shows the results
		return err
	}

	if err := i.explain(ctx); err != nil {
		return err
	}
	list, _ = i.awaited(q.Trigger)
	isLater := !slices.ContainsFunc(list, func(o outcome) bool { return !isDone(o) })
	list = withStages(list, i.descent.Stages)
	list = slices.DeleteFunc(list, func(o outcome) bool { return isDone(o) && !o.hasLaterStages() })
	if err := printOutcomes(out, list); err != nil {
		return err
	}

	subject := readable(at.path)
	if isLater {
		subject = "a later stage of " + subject
	}
	if pending {
		return fmt.Errorf("%s is still waiting after %v", subject, q.Timeout)
	}
	if !isLater && !slices.ContainsFunc(list, func(o outcome) bool { return o.FileState != fs.FileDone }) {
		return &exitError{exitAttention, fmt.Errorf("%s may not be done, since an earlier version has handled it; "+
			"solve the function's problem, and ask again", readable(at.path))}
	}
	return &exitError{exitAttention, errors.New(subject + " is not done")}
}

// isInDoubt reports whether a function has a problem, and another version has made the file's call.
// That version may have left work to this one, as an old deliver does with its queue.
func (i *inquiry) isInDoubt(name string) bool {
	f := &i.functions[slices.IndexFunc(i.functions, isNamed(name))]
	return len(f.Problems) > 0 && !strings.HasPrefix(f.Version, i.records[name].Version)
}

func ofFunction(name string) string {
	if name == "" {
		return ""
	}
	return " of " + readable(name)
}

// awaitOutcomes returns the inquiry about q.File once no call is to come for it, or with pending
// after q.Timeout.
func awaitOutcomes(ctx context.Context, q admin.WaitRequest) (i *inquiry, pending bool, err error) {
	deadline := time.Now().Add(q.Timeout)
	if _, err := call(ctx, admin.AwaitIdle, q); err != nil {
		return nil, false, err
	}

	for pause := firstFilePoll; ; pause = min(2*pause, lastFilePoll) {
		began := time.Now()
		i, err = inquire(ctx, string(q.File))
		if err != nil {
			return nil, false, err
		}

		_, pending = i.awaited(q.Trigger)
		left := time.Until(deadline)
		if q.Trigger == "" && (!pending || left <= 0) {
			if err := i.followLast(ctx, left <= 0); err != nil {
				return nil, false, err
			}
			pending = pending || i.descent.Pending
		}
		if !pending || left <= 0 {
			return i, pending, nil
		}
		if err := fs.Sleep(ctx, min(max(pause, filePollShare*time.Since(began)), left)); err != nil {
			return nil, false, err
		}
	}
}

// followLast sets the descent. While that is pending, it has no stages, except at a timeout.
func (i *inquiry) followLast(ctx context.Context, isTimeout bool) (err error) {
	q := admin.FollowRequest{Path: admin.RawPath(i.path), Probe: !isTimeout}
	if i.descent, err = follow(ctx, q); err == nil && q.Probe && !i.descent.Pending {
		q.Probe = false
		i.descent, err = follow(ctx, q)
	}
	return err
}

// awaited returns the outcomes at one function, or at all with ready or arrive if name is empty.
// pending says that a call is still to come, of a function that can run.
func (i *inquiry) awaited(name string) (list []outcome, pending bool) {
	for _, o := range i.outcomes() {
		f := &i.functions[slices.IndexFunc(i.functions, isNamed(o.Trigger))]
		_, hasRecord := i.records[f.Name]
		covers, _ := i.covered(f)

		isAwaited := (hasRecord || covers) && i.recordsArrivals(f)
		if name != "" {
			isAwaited = f.Name == name && (hasRecord || i.recordsArrivals(f))
		}
		if isAwaited {
			list = append(list, o)
			// The head of a lone mate may come hours later.
			waits := o.FileState == fs.FileWaiting || o.Cause == fs.StrayLoneMate.Cause()
			waits = waits && i.isLive(f.Name) && !i.records[f.Name].Wait.IsBlocked(i.isLive)
			pending = pending || o.State == "running" || waits
		}
	}
	return list, pending
}

func (i *inquiry) isLive(name string) bool {
	at := slices.IndexFunc(i.functions, isNamed(name))
	return at >= 0 && i.functions[at].State == admin.StateLive
}
