package functions

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/watch"
)

// leader is what runs during one period of leadership.
type leader struct {
	group      *lifecycle.Group
	secrets    *egress.Secrets
	dispatcher *dispatch.Dispatcher
	deployer   *deploy.Deployer
	watches    *watch.Watches
	began      time.Time
	ended      atomic.Bool // leadership was lost
}

// leadRetry is the pause after the dispatcher has failed to start.
const leadRetry = 100 * time.Millisecond

// FollowLeadership starts the dispatcher whenever this node becomes the leader, and stops it when
// the node loses leadership or ctx is canceled.
func (sv *Service) FollowLeadership(ctx context.Context) {
	end := func() {
		if f := sv.leader.Load(); sv.Leading() {
			f.ended.Store(true)
			if err := f.group.Close(context.WithoutCancel(ctx)); err != nil && !sv.o.Router.Others() {
				sv.o.Log.Warn("functions did not stop cleanly", "err", err)
			}
		}
	}
	defer end()
	onEachChange(ctx, sv.o.LeadershipChanged, func() (ok bool) {
		switch leads := sv.o.IsLeader(); {
		case leads && !sv.Leading():
			if err := sv.Lead(ctx); err != nil && ctx.Err() == nil {
				sv.o.Log.Warn("cannot start functions on this node; retrying", "err", err)
				return false
			}
		case !leads && sv.Leading():
			end()
		}
		return true
	})
}

// onEachChange calls adapt at once, after each change, and leadRetry after it has failed, until ctx
// is canceled. nextChange returns a channel that the next change closes.
func onEachChange(ctx context.Context, nextChange func() <-chan struct{}, adapt func() (ok bool)) {
	for ctx.Err() == nil {
		changed := nextChange() // first, so that a change during adapt is not lost
		var retry <-chan time.Time
		if !adapt() {
			retry = time.After(leadRetry)
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// Lead starts the dispatcher, the deployer and the journal. It must not be called while
// FollowLeadership runs.
func (sv *Service) Lead(ctx context.Context) (err error) {
	f := &leader{group: lifecycle.New(sv.ctx, sv.o.Log), began: time.Now()}
	groupCtx := f.group.Context()
	defer func() {
		if err != nil {
			err = errors.Join(err, f.group.Close(context.WithoutCancel(ctx)))
		}
	}()
	var sessions [3]fs.Meta
	for i, name := range []string{"functions", "scripts", "logs"} {
		if sessions[i], err = sv.o.Sessions.Open(ctx, f.group, name); err != nil {
			return err
		}
	}
	runs, scripts, logging := sessions[0], sessions[1], sessions[2]
	if f.secrets, err = egress.OpenSecrets(secretStore{&sv.o, groupCtx}); err != nil {
		return err
	}
	others := newRemoteNodes(&sv.o)
	f.dispatcher = dispatch.NewDispatcher(dispatch.Options{
		ID: sv.o.Peers.Self(), Name: sv.o.Peers.DisplayName(sv.o.Peers.Self(), wire.HostName(), sv.o.Peers.Addr()),
		Options: run.Options{
			Meta: runs, Stripes: sv.o.Stripes, Pool: sv.o.Pool, Clock: sv.o.Clock, Workers: sv.o.Workers,
			Writing: sv.o.Writing, Accounts: sv.o.Accounts, HTTP: sv.o.HTTP, Secrets: f.secrets,
			Runnable: sv.o.Runnable, Attention: sv.o.Attention, NodeUser: sv.o.User.UID,
		},
		Near: others.localBytes, Feed: logging, Output: sv.o.Output,
		Log: sv.o.Log.With("part", "triggers"), Window: sv.o.Window,
		Idle: sv.o.CPUIdle, Quiet: sv.o.Quiet, Busy: sv.o.Busy, OwnerLimits: sv.o.OwnerLimits, OwnerBudget: sv.o.OwnerBudget,
		Meter: sv.o.Meter, Acks: sv.o.Acks, MetadataFull: sv.o.MetadataFull,
	})
	folder := client.New(client.Options{Meta: scripts, Stripes: sv.o.Stripes, Clock: sv.o.Clock})
	f.deployer = deploy.NewDeployer(folder, sv.o.Pool, dispatch.DeployerView{Dispatcher: f.dispatcher},
		sv.o.Output, sv.o.Clock, sv.o.Log.With("part", "triggers"))
	f.deployer.Drain = sv.o.Drain
	f.deployer.Self = sv.o.User
	journal := calllog.NewJournal(client.New(client.Options{
		Meta: logging, Stripes: sv.o.Stripes, Clock: sv.o.Clock,
		Ragged:  sv.o.Janitor.QueueCompaction,
		Inlined: sv.o.Janitor.QueuePacking,
	}), sv.o.User, sv.o.Output, sv.o.Log.With("part", "triggers"))
	if f.watches, err = watch.NewWatches(ctx, scripts, nil, sv.o.Clock); err != nil {
		return err
	}
	others.refresh(groupCtx, f.dispatcher)
	f.group.KeepAlive(sessions[:]...)
	f.group.GoLogged("journal", journal.Run)
	f.group.GoLogged("dispatcher", f.dispatcher.Run)
	f.group.GoLogged("deployer", f.deployer.Run)
	f.group.GoLogged("others", func(ctx context.Context) error { return others.run(ctx, f.dispatcher) })
	sv.leader.Store(f)
	return nil
}
