package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// leaveOutTemporary gives a rule the meaning that !temporary has in this release, if it says so. It tells whether it had another.
func leaveOutTemporary(m *fs.Match) (changed bool) {
	for i, not := range m.Not {
		if script.ExclusionText(not) == script.ExclusionText(script.Temporary) {
			was := m.Events
			if was&fs.EventArrive != 0 {
				m.Events |= fs.EventUncovered
			}
			m.Not[i] = script.Temporary
			changed = changed || not != script.Temporary || m.Events != was
		}
	}
	return changed
}

// restrict limits a function that is not root's to the events of files that its owner can find. It
// reports whether that changes the registration.
func restrict(t *fs.Trigger) (changed bool) {
	for i := range t.On {
		if m := &t.On[i]; t.Owner.UID != 0 && m.Events&fs.EventRestricted == 0 {
			m.Events |= fs.EventRestricted
			changed = true
		}
	}
	return changed
}

// renew brings what !temporary stands for up to date in functions that another release has registered: a rule is stored as
// globs, and a script that nobody changes is never deployed again. Their versions and the dates of these stay.
// It also restricts them, see restrict.
func (d *Deployer) renew(ctx context.Context, registered []fs.Trigger) error {
	for i := range registered {
		t := &registered[i]
		changed := restrict(t)
		for k := range t.On {
			changed = leaveOutTemporary(&t.On[k]) || changed
		}
		if !changed || t.Version == "" {
			continue
		}
		_, err := d.c.Meta().Propose(ctx, &fs.Tx{Time: t.Deployed, Ops: []fs.Op{&fs.PutTrigger{Trigger: *t}}}, fs.Committed)
		if err != nil {
			return err
		}
	}
	return nil
}
