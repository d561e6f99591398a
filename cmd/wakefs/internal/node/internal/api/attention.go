package api

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// addLists asks the leader for the state of every function, watch and quota.
func (h *statusHandlers) addLists(ctx context.Context, f *diagnosis.Facts) {
	ctx, cancel := context.WithTimeout(ctx, statusMetricsWait)
	defer cancel()

	f.Functions, f.FunctionsErr = fetchList[admin.Function](ctx, h.listFunctions)
	if f.FunctionsErr != nil {
		return
	}

	f.Watches, f.FunctionsErr = within(ctx, statusMetricsWait, h.watchLetters)
	f.Quotas, f.QuotasErr = fetchList[admin.Quota](ctx, h.listQuotas)

	held, err := within(ctx, statusMetricsWait, h.held.held)
	f.Held = len(held) > 0 || err != nil && len(h.held.holds.Last()) > 0
}

func fetchList[T any](ctx context.Context, fetch call) (list []T, err error) {
	response, err := within(ctx, statusMetricsWait, func(ctx context.Context) ([]byte, error) { return fetch(ctx, nil) })
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(response, &list)
	return list, err
}

// Attention returns what needs a person, for a function. Bind must have been called.
//
// A function takes the absence of an entry for its end. So Attention fails unless the list is
// whole.
func (s *Server) Attention(ctx context.Context) ([]wake.Problem, error) {
	st, err := s.status.status(ctx, struct{}{})
	if err != nil {
		return nil, err
	}

	var list []wake.Problem
	for _, p := range st.Attention {
		switch p.Kind {
		case admin.ProblemNoLeader, admin.WarningFunctionsUnknown:
			return nil, errors.New(p.What)
		case admin.ProblemNoSandbox, admin.ProblemNoProgram:
			if p.Node == "" { // it must have the same ID when the next call runs on another node
				p.Node = s.reporter.peers.Self()
				p.ID = p.Kind + "/" + p.Node + strings.TrimPrefix(p.ID, p.Kind)
			}
		}
		list = append(list, wake.Problem{ID: p.ID, Kind: p.Kind, Node: p.Node, What: p.What, Advice: p.Advice})
	}
	return list, nil
}
