package grants

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// AskedBy returns the rights that a script needs on any node. Paths have no target, and scratch
// space has no directory.
func AskedBy(spec *script.Spec, owner uint32) (rights []admin.Right) {
	add := func(kind admin.GrantKind, values ...string) {
		for _, value := range values {
			rights = append(rights, admin.Right{Kind: kind, Value: value})
		}
	}

	add(admin.GrantRun, slices.DeleteFunc(spec.Programs(), script.IsProgramFile)...)
	for _, at := range spec.NodePaths {
		rights = append(rights, admin.Right{Kind: admin.GrantPath, Value: at, User: owner})
	}
	if spec.Compiled || spec.Image != nil || slices.ContainsFunc(spec.Run, script.IsProgramFile) {
		add(admin.GrantRunFiles, "")
	}
	if spec.Loopback {
		add(admin.GrantLoopback, "")
	}
	if spec.Scratch > 0 {
		add(admin.GrantScratch, "")
	}
	add(admin.GrantHTTP, spec.HTTP...)
	add(admin.GrantTCP, spec.TCP...)
	return rights
}

// Lacks reports whether one of the rights from AskedBy is neither given by a flag nor granted.
func (s *Store) Lacks(asked []admin.Right) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.ContainsFunc(asked, func(r admin.Right) bool {
		granted := slices.ContainsFunc(s.grants, func(g admin.Grant) bool { return sameSubject(g.Right, r) && g.User == r.User })
		return !granted && !s.o.Flags.flagsGive(r)
	})
}

// Plan sorts what a script asks for into the lists of a GrantPlan, and changes nothing. scratch is
// the directory for scratch space, or empty for the present one.
func (s *Store) Plan(spec *script.Spec, owner uint32, scratch string) (plan admin.GrantPlan, err error) {
	refuse := func(r admin.Right, err error) {
		plan.Impossible = append(plan.Impossible, admin.Grant{Right: r, Problem: err.Error()})
	}
	var asked []admin.Right
	for _, r := range AskedBy(spec, owner) {
		if err := locate(&r, cmp.Or(scratch, s.Settings().Scratch)); err != nil {
			refuse(r, err)
		} else {
			asked = append(asked, r)
		}
	}

	s.mu.Lock() // not earlier, because a path may hang
	defer s.mu.Unlock()

	held := rightsOf(s.grants)
	p, err := s.policyOf(slices.Concat(held, asked))
	if err != nil {
		return plan, err
	}
	for _, r := range asked {
		switch err := p.checkWith(r, spec.NodePaths); {
		case err != nil:
			refuse(r, err)
		case s.o.Flags.flagsGive(r):
		case slices.Contains(held, r):
			plan.Held = append(plan.Held, r)
		default:
			plan.New = append(plan.New, r)
		}
	}
	return plan, nil
}

// locate completes a right with what depends on the machine.
func locate(r *admin.Right, scratch string) error {
	switch r.Kind {
	case admin.GrantPath:
		target, err := worker.ResolvePath(r.Value)
		if errors.Is(err, worker.ErrPathHangs) {
			return err
		}
		if err != nil {
			return fmt.Errorf("this node does not have it; install it there (%w)", err)
		}
		r.Target = target
	case admin.GrantScratch:
		if scratch == "" {
			return errors.New("it needs a folder on a local disk; name one with --scratch DIR in `wakefs function allow`")
		}
		r.Value = scratch
	}
	return nil
}

// check returns why no function can use one of the policy's rights at present, or nil.
func (p *policy) check(r admin.Right) error {
	return p.checkWith(r, slices.Collect(maps.Keys(p.settings.Paths)))
}

// checkWith is like check, for a function that declares the given paths.
func (p *policy) checkWith(r admin.Right, paths []string) error {
	switch {
	case p.withheld[r] != nil:
		return p.withheld[r]
	case r.Kind == admin.GrantRun:
		return p.programs.CheckProgram(r.Value, paths)
	case r.Kind == admin.GrantPath:
		return p.programs.CheckPath(r.Value)
	}
	return nil
}
