package deploy

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// Release 0.7.0 stores only the types and the globs of a rule.
func TestNeedsOfAnotherRelease(t *testing.T) {
	c := newCluster(t)
	c.Write("/triggers/t.go", "//wake:on ready /in/*.a\n//wake:needs {stem}.b\n"+handle)

	var live fs.Trigger
	complete := func() error {
		list, err := c.Meta.Triggers(t.Context())
		must(t, err)
		if len(list) != 1 || len(list[0].On) != 1 {
			return fmt.Errorf("the registrations are %+v", list)
		}

		live = list[0]
		m := &live.On[0]
		if !slices.Equal(m.Needs, []string{"{stem}.b"}) || m.Guessed != script.Guessed || m.Doubtful != script.Doubtful {
			return fmt.Errorf("the rule is %+v", m)
		}
		return nil
	}
	stop := c.deployer()
	c.Until("it is live", complete)
	stop()

	live.On[0] = fs.Match{Events: live.On[0].Events, Globs: live.On[0].Globs, Not: live.On[0].Not}
	_, err := c.Meta.Propose(t.Context(), &fs.Tx{Time: live.Deployed, Ops: []fs.Op{&fs.PutTrigger{Trigger: live}}}, fs.Committed)
	must(t, err)

	c.deployer()
	c.Until("it has its needs again", complete)
}
