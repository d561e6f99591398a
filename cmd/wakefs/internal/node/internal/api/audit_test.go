package api

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// unlogged are the calls that change nothing, or that a node makes for a call that it has logged.
var unlogged = strings.Fields(`
	backup census disk.list disk.need disk.paths disk.row disk.show explain function.run
	grant.changed grant.compare grant.list grant.plan held.list trigger.saved
	history history.forgettable link.list meta.digest meta.resync meta.verify mount.list node.erase
	node.list offsite.fetch offsite.status offsite.sync s3.key.list secret.list snapshot.list
	status token.list traffic trigger.accounts trigger.activity trigger.applied trigger.dead
	trigger.list trigger.logs trigger.logs.own trigger.recent trigger.show trigger.stage
	trigger.aside trigger.files trigger.folder trigger.follow trigger.trace trigger.trace.own
	trigger.retry-drops trigger.rollback-drops
	trigger.try trigger.wait trigger.waiting undo.call undo.versions user.list watch watch.list
	watch.dead`)

func TestEveryCallIsLoggedOrNot(t *testing.T) {
	s := new(Server)
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(s.calls())), maps.Keys(s.streams())) {
		if isLogged := changes[name] != nil; isLogged == slices.Contains(unlogged, name) {
			t.Errorf("does %s change anything? Add it to changes, or else to unlogged", name)
		}
	}
}
