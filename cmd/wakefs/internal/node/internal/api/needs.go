package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
)

// needs lists what an administrator must still allow or add for a planned function. The leader's
// settings decide where functions may send requests.
func (h *triggerHandlers) needs(p *install.Plan) (list []string) {
	allowed := h.grants.Settings().HTTP
	isDenied := func(prefix string) bool {
		return !slices.Contains(allowed, egress.Public) && !install.PrefixesContain(allowed, prefix)
	}
	switch command := admin.CommandLine("function", "allow", p.Name); {
	case slices.ContainsFunc(p.Spec.HTTP, isDenied):
		list = append(list, command+", on every node")
	case !h.dispatcher().CouldRun(p.Spec):
		list = append(list, command+", on a node")
	}

	for _, name := range p.Spec.Secrets {
		readable := func(s funcapi.SecretInfo) bool { return s.Name == name && (p.Owner == 0 || s.Owner == p.Owner) }
		if !slices.ContainsFunc(h.secrets().List(), readable) {
			list = append(list, fmt.Sprintf("wakefs secret add %s --owner %d", name, p.Owner))
		}
	}
	return list
}

// stranded counts the waiting events of a function that are about files outside its planned rules
// or folders.
func (h *triggerHandlers) stranded(ctx context.Context, p *install.Plan) (n int) {
	const examined = 10_000
	if p.New || p.Same {
		return 0
	}
	waiting, _ := h.session.Waiting(ctx, p.Name, 0, examined, false) // it is only a warning
	folders := slices.Concat(p.Spec.Read, p.Spec.Write)
	inside := func(file string) bool {
		return slices.ContainsFunc(folders, func(folder string) bool { return script.Within(file, folder) })
	}
	planned := registry.Registration(&script.Program{Spec: p.Spec})
	for _, inv := range waiting {
		e := &inv.Event
		isOutside := p.Spec.Confined() && e.Path != "" && !inside(e.Path) && (e.OldPath == "" || !inside(e.OldPath))
		if isOutside || !registry.Selects(&planned, e) {
			n++
		}
	}
	return n
}
