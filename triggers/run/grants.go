package run

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// ofKind returns a test for the grants of one kind.
func ofKind(kind worker.GrantKind) func(worker.Grant) bool {
	return func(g worker.Grant) bool { return g.Kind == kind }
}

// NeededGrants is what a version of a function requires of a node.
type NeededGrants struct {
	function string
	Version  string
	Owner    uint32 // a path may be granted only to some users
	Grants   []worker.Grant
	HTTP     bool   // the same HTTP allowlist as the leader's
	Scales   bool   // see script.Spec.Scales
	Usage    string // see script.Spec.Usage

	Reads  []string // the folders that it may read; none if it is not confined
	Writes []string // those of them that it may write, other than its state
}

// GrantsOf returns what a function needs when it runs as its owner.
func GrantsOf(t *fs.Trigger, s *script.Spec) NeededGrants {
	n := GrantsOfSpec(t.Version, s)
	n.Owner = t.Owner.UID
	return n
}

// GrantsOfSpec returns what a script needs if root runs it.
func GrantsOfSpec(version string, s *script.Spec) NeededGrants {
	isState := func(folder string) bool { return script.Within(folder, host.StateOf(s.Name)) }
	return NeededGrants{
		function: s.Name, Version: version, Grants: worker.Needs(s), HTTP: len(s.HTTP) > 0, Scales: s.Scales, Usage: s.Usage,
		Reads: slices.Concat(s.Read, s.Write), Writes: slices.DeleteFunc(slices.Clone(s.Write), isState),
	}
}

// missing returns the needed grants that are not among those of a node.
func (n *NeededGrants) missing(granted worker.Grants) []worker.Grant {
	return slices.DeleteFunc(slices.Clone(n.Grants), func(g worker.Grant) bool { return granted.Gives(g, n.Owner) })
}

// MetBy reports whether a node has all needed grants.
func (n *NeededGrants) MetBy(granted worker.Grants) bool { return len(n.missing(granted)) == 0 }

// UpFlags returns the flags of `wakefs up` with which a node can run a script, apart from
// --allow-http.
func UpFlags(s *script.Spec) string {
	var flags []string
	for _, g := range worker.Needs(s) {
		if flag := g.Flag(); flag != "" {
			flags = append(flags, flag)
		}
	}
	return strings.Join(flags, " ")
}

// DescribeGrants completes "the node may …". conjunction is "and" or "or".
func DescribeGrants(grants []worker.Grant, conjunction string) string {
	has := func(kind worker.GrantKind) bool { return slices.ContainsFunc(grants, ofKind(kind)) }

	var programs, parts []string
	for _, g := range grants {
		switch {
		case g.Kind == worker.GrantProgram:
			programs = append(programs, g.Name)
		case g.Kind == worker.GrantTCP:
			parts = append(parts, "connect to "+g.Name)
		case g.Kind == worker.GrantProgramFile:
			parts = append(parts, "run "+g.File)
		case g.Kind == worker.GrantPath:
			parts = append(parts, "show programs "+g.Name)
		case has(worker.GrantImage) && (g.Kind == worker.GrantLoopback || g.Kind == worker.GrantFiles):
		case g.Kind == worker.GrantImage:
			parts = append(parts, "run its image")
		case g.Kind == worker.GrantLoopback:
			parts = append(parts, "give programs a loopback network")
		case g.Kind == worker.GrantScratch:
			parts = append(parts, "give programs scratch space")
		case g.Kind == worker.GrantFiles && has(worker.GrantBuild):
			parts = append(parts, "run compiled functions")
		case g.Kind == worker.GrantBuild && !has(worker.GrantFiles):
			parts = append(parts, "run a build for protocol "+path.Join(strconv.Itoa(g.Protocol), g.Name))
		case g.Kind == worker.GrantFiles:
			parts = append(parts, "run programs that are kept in wakefs")
		}
	}

	conjunction = " " + conjunction + " "
	if len(programs) > 0 {
		parts = slices.Insert(parts, 0, "run "+strings.Join(programs, conjunction))
	}
	return strings.Join(parts, conjunction)
}

func (n *NeededGrants) AllowCommand() string { return "`" + egress.AllowCommand(n.function) + "`" }

// Obstacle completes "the node …" for one that allows all needed grants, but cannot use one of them
// at present. It returns "" for any other node.
func (n *NeededGrants) Obstacle(granted worker.Grants) string {
	missing := n.missing(granted)
	failure := func(grant worker.Grant) string { return granted.Find(grant, n.Owner).Failure }
	isRefused := func(grant worker.Grant) bool { return failure(grant) == "" }
	if len(missing) == 0 || slices.ContainsFunc(missing, isRefused) {
		return ""
	}
	return fmt.Sprintf("cannot %s: %s", DescribeGrants(missing[:1], "or"), failure(missing[0]))
}

// HasImage reports whether the function runs its command in an image.
func (n *NeededGrants) HasImage() bool {
	return slices.ContainsFunc(n.Grants, ofKind(worker.GrantImage))
}

// WithoutImage returns what the function needs before a node unpacks its image.
func (n NeededGrants) WithoutImage() NeededGrants {
	n.Grants = slices.DeleteFunc(slices.Clone(n.Grants), ofKind(worker.GrantImage))
	return n
}

// ImageState returns how far a node is from running a function that has an image.
func (n *NeededGrants) ImageState(granted worker.Grants) worker.ImageState {
	others := n.WithoutImage()
	switch {
	case granted.SandboxFailure != "":
		return worker.ImageState{Failure: granted.SandboxFailure}
	case !others.MetBy(granted):
		return worker.ImageState{Failure: fmt.Sprintf("it does not allow the function; run %s on it", n.AllowCommand())}
	}
	return granted.StateOfImage(n.Grants[slices.IndexFunc(n.Grants, ofKind(worker.GrantImage))], n.Owner)
}

// Advise says what to do if no node has all of the grants. anywhere is the grants of all nodes.
func (n *NeededGrants) Advise(anywhere worker.Grants) string {
	command, failure := n.AllowCommand(), anywhere.SandboxFailure
	needsSandbox := func(grant worker.Grant) bool { return grant.Kind != worker.GrantTCP }

	missing := n.missing(anywhere)
	if scratch := (worker.Grant{Kind: worker.GrantScratch}); slices.Contains(missing, scratch) {
		command = "`" + egress.AllowCommand(n.function) + " " + scratch.Flag() + "`"
	}
	switch {
	case len(missing) == 0:
		return fmt.Sprintf("no single node may %s: run %s on a node", DescribeGrants(n.Grants, "and"), command)
	case failure != "" && slices.ContainsFunc(missing, needsSandbox):
		return fmt.Sprintf("no node can %s; on a node that allows programs: %s", DescribeGrants(missing, "or"), failure)
	case len(missing) == 1 && missing[0].Kind == worker.GrantImage:
		return "no node has its image: see `wakefs function show`, which says why for each node"
	case len(missing) == 1 && missing[0].Kind == worker.GrantBuild:
		return fmt.Sprintf("no node may %s: build it for the nodes' processor with their release of wakefs, "+
			"and check that vm.memfd_noexec is below 2 there", DescribeGrants(missing, "or"))
	default:
		return fmt.Sprintf("no node may %s: run %s on a node", DescribeGrants(missing, "or"), command)
	}
}
