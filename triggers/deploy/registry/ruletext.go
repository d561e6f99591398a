package registry

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
)

// RuleTexts formats what wakes a trigger, in the syntax of the directives.
func RuleTexts(t *fs.Trigger) (rules []string) {
	for _, m := range t.On {
		if m.Events&fs.EventEvery == 0 {
			rules = append(rules, matchText(m))
		}
	}

	if pass := PassRule(t); pass != nil {
		rules = append(rules, "every "+t.Every+" "+ReadyGlobsText(pass))
	} else if t.Every != "" {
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
	return events + " " + ReadyGlobsText(&m)
}

// ReadyGlobsText formats the globs of a rule for whole files, without the exclusion that it
// implies.
func ReadyGlobsText(m *fs.Match) string {
	implied := func(not string) bool { return script.ExclusionText(not) == script.ExclusionText(script.Temporary) }
	return script.GlobsText(m.Globs, slices.DeleteFunc(slices.Clone(m.Not), implied))
}
