package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// triggerRollback makes the requested version live, or by default one that was saved before the
// live one, and returns it. From then on, no running call of another version commits.
func (h *triggerHandlers) triggerRollback(ctx context.Context, q admin.FunctionRequest) (string, error) {
	next, err := h.planRollback(ctx, q)
	if err != nil {
		return "", err
	}
	_, err = h.revoke(ctx, &fs.Revoke{Trigger: next.Name}, &fs.PutTrigger{Trigger: next})
	return next.Version, err
}

// planRollback returns the registration that a rollback makes.
func (h *triggerHandlers) planRollback(ctx context.Context, q admin.FunctionRequest) (none fs.Trigger, err error) {
	t, err := h.findSettled(ctx, q.Trigger)
	if err != nil {
		return none, err
	}
	if !registry.HasScript(&t) && registry.IsMissing(&t) {
		return none, errMissing("rollback", t.Name)
	}
	versions, err := h.session.TriggerVersions(ctx, t.Name)
	if err != nil {
		return none, err
	}
	var want string
	if q.Version == "" {
		want, err = versionBefore(&t, versions, q.LastLive)
	} else {
		want, err = pickVersion(&t, versions, q.Version)
	}
	if err != nil {
		return none, err
	}
	if err := deploy.MayRollBack(&t, h.withOwner(ctx, t.Name, versions, want)); err != nil {
		return none, err
	}
	if err := h.deployer().CheckStoredBuild(ctx, t.Name, want); err != nil {
		return none, err
	}
	src, err := h.session.TriggerSource(ctx, t.Name, want)
	if err != nil {
		return none, err
	}
	return deploy.Rollback(&t, want, src, h.clock())
}

// revoke commits op after the operations in first, and returns how many calls it has stopped.
func (h *triggerHandlers) revoke(ctx context.Context, op *fs.Revoke, first ...fs.Op) (stopped int, err error) {
	if _, err := h.session.Propose(ctx, &fs.Tx{Time: h.clock(), Ops: append(first, op)}, fs.Committed); err != nil {
		return 0, err
	}
	return h.dispatcher().StopRevoked(ctx, op.Trigger)
}

// withOwner returns the element of versions that want names. If the metadata has no owner for it,
// it fills that in from the last deployment in the log, if there is one.
func (h *triggerHandlers) withOwner(
	ctx context.Context, name string, versions []fs.TriggerVersion, want string,
) *fs.TriggerVersion {
	v := &versions[slices.IndexFunc(versions, func(v fs.TriggerVersion) bool { return v.Version == want })]
	if v.HasOwner {
		return v
	}
	deployed := func(e *funcapi.Entry) bool {
		return e.Trigger == name && e.Result == funcapi.ResultDeployed && e.Version == want && e.Owner != nil
	}
	// Other nodes filter by the request alone. A deployment has the path of its script.
	entries, _ := h.logs.gather(ctx, admin.LogsRequest{Trigger: name, Grep: "^" + deploy.Dir + "/"}, deployed)
	for i := range entries {
		if deployed(&entries[i]) {
			v.Owner, v.HasOwner = *entries[i].Owner, true
		}
	}
	return v
}

// versionBefore returns one of the versions that were saved before the live one: the last to be
// saved or, with lastLive, the last to be live. The two differ after a rollback.
func versionBefore(t *fs.Trigger, versions []fs.TriggerVersion, lastLive bool) (string, error) {
	if t.Version == "" {
		return "", fs.Errorf("rollback", fs.KindInvalid, t.Name,
			"the function has no version yet because its script was refused; see `wakefs function show %s`", t.Name)
	}
	var live, before fs.TriggerVersion
	for _, v := range versions {
		if v.Version == t.Version {
			live = v
		}
	}
	for _, v := range versions {
		later := v.Saved > before.Saved
		if lastLive && v.Deployed != before.Deployed {
			later = v.Deployed > before.Deployed
		}
		if v.Saved < live.Saved && later {
			before = v
		}
	}
	if before.Version == "" {
		return "", fs.Errorf("version", fs.KindNotFound, fmt.Sprintf("before %.10s of %s", live.Version, t.Name),
			"the live version is the oldest one kept; see `wakefs function history %s`", t.Name)
	}
	return before.Version, nil
}

// pickVersion returns the single version that begins with prefix.
func pickVersion(t *fs.Trigger, versions []fs.TriggerVersion, prefix string) (string, error) {
	want := ""
	for _, v := range versions {
		if strings.HasPrefix(v.Version, prefix) {
			if want != "" {
				return "", fs.Errorf("version", fs.KindInvalid, prefix+" of "+t.Name,
					"the prefix matches several versions: give more characters")
			}
			want = v.Version
		}
	}
	if want == "" {
		return "", fs.Errorf("version", fs.KindNotFound, prefix+" of "+t.Name,
			"`wakefs function history %s` lists the stored versions", t.Name)
	}
	return want, nil
}
