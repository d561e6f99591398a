package script

import (
	"regexp"
	"strings"
)

// reference matches ${Name}, and a slash after it.
var reference = regexp.MustCompile(`\$\{([^{}]*)\}(/?)`)

// globSigns escapes what has a meaning in a rule.
var globSigns = strings.NewReplacer(
	`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `]`, `\]`, `{`, `\{`, `}`, `\}`, `,`, `\,`, `!`, `\!`,
)

// LiteralGlob returns the glob that matches just one path.
func LiteralGlob(path string) string { return globSigns.Replace(path) }

// expandAll replaces the references to parameters in a directive's arguments. The line is already
// split, so a value stays within its word. Words that become empty are dropped.
func (d *directives) expandAll(verb string, args []word) []word {
	var expanded []word
	for _, a := range args {
		a.text = d.expand(verb, a)
		if a.text != "" {
			expanded = append(expanded, a)
		}
	}
	return expanded
}

// expand returns a word with values in place of its references. A script without parameters has
// none: its globs may contain ${…}.
func (d *directives) expand(verb string, a word) string {
	if len(d.params) == 0 {
		return a.text
	}
	return reference.ReplaceAllStringFunc(a.text, func(match string) string {
		parts := reference.FindStringSubmatch(match)
		p, slash := d.param(parts[1]), parts[2]
		if p == nil {
			d.errorf(a.pos, "%s", d.unknownParam(parts[1]))
			return match
		}
		value := p.Value
		switch {
		case p.Kind == "url" && verb == "allow":
			value, _, _ = strings.Cut(value, "?") // a prefix has no query
		case p.Kind == "folder" && value == "/" && slash != "":
			value = ""
		case value == "" && slash != "" && strings.HasPrefix(strings.TrimPrefix(a.text, "!"), match):
			d.errorf(a.pos, "%s is empty, which would make this a path in /; give it the kind folder", p.Name)
		}
		if verb == "on" || verb == "needs" || verb == "append" {
			value = globSigns.Replace(value)
		}
		return value + slash
	})
}
