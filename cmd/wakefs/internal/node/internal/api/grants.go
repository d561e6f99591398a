package api

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/script"
)

// The calls between nodes. None changes a grant.
const (
	awaitSavesCall    admin.Method[admin.None, admin.None]         = "trigger.saved"
	grantsChangedCall admin.Method[admin.None, admin.None]         = "grant.changed"
	compareGrantsCall admin.Method[admin.GrantRequest, comparison] = "grant.compare"
)

// grantPeerTimeout bounds the calls to other nodes that a change of grants can do without.
const grantPeerTimeout = 5 * time.Second

// grantHandlers serve `wakefs function allow`, on the node that it asks.
type grantHandlers struct {
	store    *grants.Store
	peers    *peers.Set
	programs func() admin.Programs
	routes   map[string]call // for the calls that go to the leader
	log      *slog.Logger

	lookForImages func(context.Context) // see imagekeeper.Keeper.Look
}

// forOperator restricts a handler to those who could change the node's flags.
func forOperator[Q, A any](handler func(context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	return func(ctx context.Context, q Q) (none A, err error) {
		if !wire.FromOperator(ctx) {
			return none, fs.Errorf("grants", fs.KindPermission, "",
				"run `wakefs function allow` on the node's machine, as root or as the node's user")
		}
		return handler(ctx, q)
	}
}

// callRoute makes one of this node's own calls.
func callRoute[Q, A any](ctx context.Context, routes map[string]call, m admin.Method[Q, A], q Q) (a A, err error) {
	request, err := json.Marshal(q)
	if err != nil {
		return a, err
	}
	response, err := routes[string(m)](ctx, request)
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(response, &a)
	return a, err
}

func (h *grantHandlers) plan(ctx context.Context, q admin.GrantRequest) (plan admin.GrantPlan, err error) {
	_, err = callRoute(ctx, h.routes, awaitSavesCall, admin.None{})
	if err != nil {
		return plan, err
	}
	f, err := callRoute(ctx, h.routes, admin.ShowFunction, admin.FunctionRequest{Trigger: q.Function, Brief: true})
	if err != nil {
		return plan, err
	}
	if f.Version == "" {
		return plan, fs.Errorf("function", fs.KindInvalid, f.Name, "it has no live version; correct it and save it again:\n%s", f.Refused)
	}
	spec, err := script.Parse(f.Name, f.Files)
	if err != nil {
		return plan, err
	}

	plan, err = h.store.Plan(spec, f.Owner, q.Scratch)
	plan.Function = f.Function
	q.Rights = grants.AskedBy(spec, f.Owner)
	if len(q.Rights) > 0 {
		plan.Elsewhere = h.otherNodes(ctx, q, func(c comparison) bool { return c.Lacks })
	}
	return plan, err
}

// add grants the rights in the request, which its sender has seen. It does not read the function
// again, since that may have been saved in the meantime.
func (h *grantHandlers) add(ctx context.Context, q admin.GrantRequest) (admin.Programs, error) {
	by, _ := ctx.Value(fs.CallerKey{}).(string)
	if err := h.store.Add(q.Function, q.Rights, by); err != nil {
		return admin.Programs{}, err
	}

	programs := h.programs()
	h.lookForImages(ctx)
	h.notifyLeader(ctx)
	return programs, nil
}

func (h *grantHandlers) revoke(ctx context.Context, q admin.GrantRequest) (admin.Revoked, error) {
	revoked, err := h.store.Revoke(q.Function)
	if err != nil {
		return revoked, err
	}

	h.notifyLeader(ctx)
	revoked.Elsewhere = h.otherNodes(ctx, q, func(c comparison) bool { return c.HasGrants })
	return revoked, nil
}

func (h *grantHandlers) list(context.Context, admin.None) (admin.List[admin.Grant], error) {
	return h.store.List(), nil
}

// notifyLeader makes waiting events run now. Without it, they run after the leader's next probe.
func (h *grantHandlers) notifyLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, grantPeerTimeout)
	defer cancel()

	_, err := callRoute(ctx, h.routes, grantsChangedCall, admin.None{})
	if err != nil {
		h.log.Warn("the leader will learn of the changed grants later", "err", err)
	}
}

// A comparison relates a node's grants to a GrantRequest.
type comparison struct {
	Lacks     bool `json:"lacks"`      // some of the rights
	HasGrants bool `json:"has_grants"` // for the function
}

func (h *grantHandlers) compare(_ context.Context, q admin.GrantRequest) (comparison, error) {
	has := slices.ContainsFunc(h.store.List(), func(g admin.Grant) bool { return g.Function == q.Function })
	return comparison{Lacks: h.store.Lacks(q.Rights), HasGrants: has}, nil
}

// otherNodes names the other nodes whose comparison is wanted, or unknown.
func (h *grantHandlers) otherNodes(ctx context.Context, q admin.GrantRequest, wanted func(comparison) bool) []string {
	ctx, cancel := context.WithTimeout(ctx, grantPeerTimeout)
	defer cancel()

	nodes := h.peers.Nodes()
	names := make([]string, len(nodes))
	var calls sync.WaitGroup
	for i, o := range nodes {
		if o.ID == h.peers.Self() || o.Addr == "" {
			continue
		}
		calls.Go(func() {
			name := h.peers.DisplayName(o.ID, o.Name, o.Addr)
			switch c, err := peers.Call[comparison](ctx, h.peers, o.Addr, string(compareGrantsCall), q); {
			case err != nil:
				names[i] = name + ", which does not respond at present"
			case wanted(c):
				names[i] = name
			}
		})
	}
	calls.Wait()

	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func (h *triggerHandlers) awaitSaves(ctx context.Context, none admin.None) (admin.None, error) {
	return none, h.awaitDeployer(ctx)
}

func (h *triggerHandlers) grantsChanged(ctx context.Context, none admin.None) (admin.None, error) {
	return none, h.dispatcher().GrantsChanged(ctx)
}
