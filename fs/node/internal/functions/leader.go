package functions

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/internal/lifecycle"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/triggers"
)

// leader is what runs during one period of leadership.
type leader struct {
	group      *lifecycle.Group
	secrets    *triggers.Secrets
	dispatcher *triggers.Dispatcher
	deployer   *triggers.Deployer
	watches    *triggers.Watches
	began      time.Time
	ended      atomic.Bool // leadership was lost
}

// leadershipPoll is how often a node checks whether it is the leader.
const leadershipPoll = 100 * time.Millisecond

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
	t := time.NewTicker(leadershipPoll)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
		switch leads := sv.o.IsLeader(); {
		case leads && !sv.Leading():
			if err := sv.Lead(ctx); err != nil && ctx.Err() == nil {
				sv.o.Log.Warn("cannot start functions on this node; retrying", "err", err)
			}
		case !leads && sv.Leading():
			end()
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
	if f.secrets, err = triggers.OpenSecrets(secretStore{&sv.o, groupCtx}); err != nil {
		return err
	}
	others := newRemoteNodes(&sv.o)
	f.dispatcher = triggers.NewDispatcher(triggers.Options{
		ID: sv.o.Peers.Self(), Name: sv.o.Peers.DisplayName(sv.o.Peers.Self(), peers.HostName(), sv.o.Peers.Addr()),
		Near: others.localBytes,
		HTTP: sv.o.HTTP, Runnable: sv.o.Runnable, Secrets: f.secrets, Writing: sv.o.Writing,
		Meta: runs, Stripes: sv.o.Stripes, Pool: sv.o.Pool, Output: sv.o.Output, Clock: sv.o.Clock,
		Log: sv.o.Log.With("part", "triggers"), Workers: sv.o.Workers,
		Idle: sv.o.CPUIdle, OwnerLimits: sv.o.OwnerLimits, OwnerBudget: sv.o.OwnerBudget,
	})
	folder := client.New(client.Options{Meta: scripts, Stripes: sv.o.Stripes, Clock: sv.o.Clock})
	f.deployer = triggers.NewDeployer(folder, sv.o.Pool, f.dispatcher, sv.o.Output, sv.o.Clock,
		sv.o.Log.With("part", "triggers"))
	f.deployer.Upgraded, f.deployer.Drain = sv.o.Upgraded, sv.o.Drain
	journal := triggers.NewJournal(client.New(client.Options{
		Meta: logging, Stripes: sv.o.Stripes, Clock: sv.o.Clock,
		Ragged:  sv.o.Janitor.QueueCompaction,
		Inlined: sv.o.Janitor.QueuePacking,
	}), sv.o.User, sv.o.Output, sv.o.Log.With("part", "triggers"))
	if f.watches, err = triggers.NewWatches(ctx, scripts, sv.o.Writing, sv.o.Clock); err != nil {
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
