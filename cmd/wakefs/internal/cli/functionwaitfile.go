package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file is `function wait --file`. It asks what `function why` asks, until no call is to come.

const (
	firstFilePoll = 10 * time.Millisecond // doubles up to lastFilePoll
	lastFilePoll  = 500 * time.Millisecond
	// An inquiry reads the queue, so beside a backlog it gets only 1/filePollShare of the time.
	filePollShare = 10
)

// waitForFile returns when a file's calls have ended. Unless the file is done, it prints why to
// out, and fails.
func waitForFile(ctx context.Context, out io.Writer, q admin.WaitRequest, name string) error {
	at, err := locate(ctx, name)
	if err != nil {
		return err
	}
	q.File = admin.RawPath(at.path)

	list, pending, err := awaitOutcomes(ctx, q)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		return &exitError{exitAttention, fmt.Errorf("no rule%s selects %s; see `wakefs function list`",
			ofFunction(q.Trigger), readable(at.path))}
	}

	list = slices.DeleteFunc(list, func(o outcome) bool { return o.label() == triggers.ResultDone })
	if len(list) == 0 {
		_, err := call(ctx, admin.AwaitIdle, q) // again, so that every mount shows the results
		return err
	}

	if err := printOutcomes(out, list); err != nil {
		return err
	}
	if pending {
		return fmt.Errorf("%s is still waiting after %v", readable(at.path), q.Timeout)
	}
	return &exitError{exitAttention, errors.New(readable(at.path) + " is not done")}
}

func ofFunction(name string) string {
	if name == "" {
		return ""
	}
	return " of " + readable(name)
}

// awaitOutcomes returns the outcomes of q.File once no call is to come for it, or with pending
// after q.Timeout.
func awaitOutcomes(ctx context.Context, q admin.WaitRequest) (list []outcome, pending bool, err error) {
	deadline := time.Now().Add(q.Timeout)
	if _, err := call(ctx, admin.AwaitIdle, q); err != nil {
		return nil, false, err
	}

	for pause := firstFilePoll; ; pause = min(2*pause, lastFilePoll) {
		began := time.Now()
		i, err := inquire(ctx, string(q.File))
		if err != nil {
			return nil, false, err
		}

		list, pending = i.awaited(q.Trigger)
		left := time.Until(deadline)
		if !pending || left <= 0 {
			return list, pending, nil
		}
		if err := fs.Sleep(ctx, min(max(pause, filePollShare*time.Since(began)), left)); err != nil {
			return nil, false, err
		}
	}
}

// awaited returns the outcomes at one function, or at all that handle new files if name is empty.
// pending says that a call is still to come, of a function that can run.
func (i *inquiry) awaited(name string) (list []outcome, pending bool) {
	for _, o := range i.outcomes() {
		f := &i.functions[slices.IndexFunc(i.functions, isNamed(o.Trigger))]
		if isAwaited := o.Trigger == name || name == "" && o.State != "excluded" && i.handlesNewFiles(f); !isAwaited {
			continue
		}

		list = append(list, o)
		waits := o.FileState == fs.FileWaiting || o.FileState == "" && o.State == "waiting"
		pending = pending || o.State == "running" || waits && f.State == admin.StateLive
	}
	return list, pending
}

// handlesNewFiles reports whether a function has a rule that an upload can wake. A schedule has
// none, and a watch has no rules here.
func (i *inquiry) handlesNewFiles(f *admin.Function) bool {
	rules, _ := i.rulesOf(f)
	return slices.ContainsFunc(rules, func(r *script.Rule) bool {
		return slices.Contains(r.Events, wake.Arrive) || slices.Contains(r.Events, wake.Close) || slices.Contains(r.Events, wake.Create)
	})
}
