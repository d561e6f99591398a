package api

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/dispatch"
)

// maxStages bounds the response to "trigger.follow".
const maxStages = 100

var errPending = errors.New("an event is pending")

// follow serves "trigger.follow".
func (h *fileHandlers) follow(ctx context.Context, q admin.FollowRequest) (admin.Descent, error) {
	p := string(q.Path)
	if !path.IsAbs(p) || path.Clean(p) != p {
		return admin.Descent{}, fs.Errorf("follow", fs.KindInvalid, p, "expected a clean, absolute path")
	}
	functions, err := h.allLive(ctx, false)
	if err != nil {
		return admin.Descent{}, err
	}

	d := h.triggers.dispatcher()
	t := stageTree{probe: q.Probe, functions: functions, dispatcher: d, underway: d.Underway()}
	query := meta.FollowQuery{Path: p, Reader: q.Reader, OnlyOpen: q.Probe, Visit: t.add, Wrote: t.addResult}
	cut, err := h.meta.Follow(ctx, &query)
	if q.Probe || err != nil {
		if errors.Is(err, errPending) {
			err = nil
		}
		return admin.Descent{Pending: t.r.Pending}, err
	}

	slices.SortFunc(t.r.Stages, func(a, b admin.Stage) int {
		return slices.Compare(append(slices.Clip(a.After), a.Function), append(slices.Clip(b.After), b.Function))
	})
	stages, isTooLong := firstPage(t.r.Stages)
	t.r.Stages, t.r.Cut = stages, t.r.Cut || cut || isTooLong
	return t.r, nil
}

// A stageTree makes the response to "trigger.follow".
type stageTree struct {
	probe      bool
	functions  map[string]*live
	dispatcher *dispatch.Dispatcher
	underway   map[fs.InvocationID]dispatch.Underway

	r admin.Descent
}

// stage returns a Stage of the response, or one that is discarded if there are too many.
func (t *stageTree) stage(after []string, function string) *admin.Stage {
	at := slices.IndexFunc(t.r.Stages, func(s admin.Stage) bool {
		return s.Function == function && slices.Equal(s.After, after)
	})
	if at >= 0 {
		return &t.r.Stages[at]
	}

	s := admin.Stage{Function: function, After: after, Counts: make(map[fs.FileState]int)}
	if len(t.r.Stages) == maxStages {
		t.r.Cut = true
		return &s
	}
	t.r.Stages = append(t.r.Stages, s)
	return &t.r.Stages[len(t.r.Stages)-1]
}

func (t *stageTree) add(chain []string, from *fs.Outcome) error {
	f := t.functions[from.Trigger]
	if f == nil { // a watch
		return nil
	}
	if from.State == fs.FileMissing && (!f.complete(from) || from.State != fs.FileMissing) {
		return nil
	}

	o := describeOutcome(from, t.underway)
	if o.State == fs.FileWaiting && !o.Running {
		o.Wait = t.dispatcher.WaitsOf(from.Event)[0].Reason
	}
	if o.State == fs.FileWaiting && (o.Running || t.isLive(o.Function) && !o.Wait.IsBlocked(t.isLive)) {
		t.r.Pending = true
		if t.probe {
			return errPending
		}
	}
	if o.State == fs.FileWaiting || o.State.NeedsPerson() {
		t.r.Unfinished++
	}

	s := t.stage(chain, o.Function)
	s.Counts[o.State]++
	switch n := s.Counts[o.State]; {
	case o.State == fs.FileDone && n > 1:
		s.Files = slices.DeleteFunc(s.Files, func(o admin.Outcome) bool { return o.State == fs.FileDone })
	case n <= admin.MaxStageFiles:
		s.Files = append(s.Files, o)
	}
	return nil
}

func (t *stageTree) isLive(function string) bool {
	f := t.functions[function]
	return f != nil && functionState(&f.trigger) == admin.StateLive
}

func (t *stageTree) addResult(chain []string, p string) {
	last := len(chain) - 1
	s := t.stage(chain[:last], chain[last])
	s.Results++
	s.Wrote = append(s.Wrote, p)
	slices.Sort(s.Wrote)
	s.Wrote = s.Wrote[:min(len(s.Wrote), admin.MaxStageFiles)]
}
