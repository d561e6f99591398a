package registry

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// RuleTexts formats what wakes a trigger, in the syntax of the directives.
func RuleTexts(t *fs.Trigger) (rules []string) {
	for _, m := range t.On {
		rules = append(rules, matchText(m))
	}
	if t.Every != "" {
		rules = append(rules, "every "+t.Every)
	}
	return rules
}

// matchText formats a rule. It leaves out what ready implies.
func matchText(m fs.Match) string {
	if m.Events&fs.EventReady == 0 {
		return m.Events.String() + " " + script.GlobsText(m.Globs, m.Not)
	}

	events := script.Ready
	if others := (m.Events &^ (fs.EventArrive | fs.EventFolder)).String(); others != "" {
		events += "," + others
	}
	implied := func(not string) bool { return script.ExclusionText(not) == script.ExclusionText(script.Temporary) }
	return events + " " + script.GlobsText(m.Globs, slices.DeleteFunc(slices.Clone(m.Not), implied))
}
