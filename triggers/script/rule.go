package script

import (
	"errors"
	"go/token"
)

// ParseRule parses the arguments of //wake:on: comma-separated event types, and globs.
func ParseRule(events string, globs []string) (*Rule, error) {
	d := &directives{source: &source{fset: token.NewFileSet()}, spec: new(Spec)}
	args := []word{{text: events}}
	for _, g := range globs {
		args = append(args, word{text: g})
	}
	d.on(token.NoPos, args)
	if len(d.errs) > 0 {
		return nil, errors.New(d.errs[0].Msg)
	}
	return &d.spec.Rules[0], nil
}
