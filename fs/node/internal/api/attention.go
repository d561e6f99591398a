package api

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/wake"
)

// functionStates asks the leader for the state of every function.
func (h *statusHandlers) functionStates(ctx context.Context) (list []admin.Function, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusMetricsWait)
	defer cancel()

	response, err := h.listFunctions(ctx, nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(response, &list)
	return list, err
}

// Attention returns what needs a person, for a function. Bind must have been called.
//
// A function takes the absence of an entry for its end. So Attention fails unless the list is
// whole, and leaves out what only this node knows of itself, since the next call may run on
// another.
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
			continue
		}
		list = append(list, wake.Problem{ID: p.ID, Kind: p.Kind, Node: p.Node, What: p.What, Advice: p.Advice})
	}
	return list, nil
}
