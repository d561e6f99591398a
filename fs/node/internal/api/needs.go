package api

import (
	"fmt"
	"slices"

	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/install"
)

// needs lists what an administrator must still allow or add for a planned function. The leader's
// settings decide where functions may send requests.
func (h *triggerHandlers) needs(p *install.Plan) (list []string) {
	for _, prefix := range p.Spec.HTTP {
		if !slices.Contains(h.allowHTTP, triggers.Public) && !install.PrefixesContain(h.allowHTTP, prefix) {
			list = append(list, "nodes with --allow-http "+prefix)
		}
	}
	for _, name := range p.Spec.Secrets {
		readable := func(s triggers.SecretInfo) bool { return s.Name == name && (p.Owner == 0 || s.Owner == p.Owner) }
		if !slices.ContainsFunc(h.secrets().List(), readable) {
			list = append(list, fmt.Sprintf("wakefs secret add %s --owner %d", name, p.Owner))
		}
	}
	if !h.dispatcher().CouldRun(p.Spec) {
		list = append(list, "a node with "+triggers.UpFlags(p.Spec))
	}
	return list
}
