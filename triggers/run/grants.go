package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A node grants functions its programs, and what some of its flags allow. A grant is the name of
// the program, or the flag as the operator writes it, such as "--allow-tcp db:5432". Nodes report
// both kinds in one list, where release 0.3.0 takes a flag for a program that no script names.

const grantTCP = "--allow-tcp "

func isFlag(grant string) bool { return strings.HasPrefix(grant, "--") }

// isBuildGrant reports whether a grant comes from the node's release and processor, and from no
// flag.
func isBuildGrant(grant string) bool { return strings.HasPrefix(grant, worker.GrantCompiled) }

// isImageGrant reports whether a grant comes from an image that the node has unpacked.
func isImageGrant(grant string) bool { return strings.HasPrefix(grant, worker.GrantImage) }

// NeededGrants is what a version of a function requires of a node.
type NeededGrants struct {
	function string
	Version  string
	Owner    uint32 // a path may be granted only to some users
	Grants   []string
	HTTP     bool   // the same HTTP allowlist as the leader's
	Scales   bool   // see script.Spec.Scales
	Usage    string // see script.Spec.Usage
}

// GrantsOf returns what a function needs when it runs as its owner.
func GrantsOf(t *fs.Trigger, s *script.Spec) NeededGrants {
	n := GrantsOfSpec(t.Version, s)
	n.Owner = t.Owner.UID
	return n
}

// GrantsOfSpec returns what a script needs if root runs it.
func GrantsOfSpec(version string, s *script.Spec) NeededGrants {
	n := NeededGrants{function: s.Name, Version: version, Grants: worker.Needs(s), HTTP: len(s.HTTP) > 0, Scales: s.Scales}
	n.Usage = s.Usage
	for _, destination := range s.TCP {
		n.Grants = append(n.Grants, grantTCP+destination)
	}
	return n
}

// missing returns the needed grants that are not among those of a node.
func (n *NeededGrants) missing(granted []string) []string {
	return slices.DeleteFunc(slices.Clone(n.Grants), func(g string) bool { return worker.Grants(granted, g, n.Owner) })
}

// MetBy reports whether a node has all needed grants.
func (n *NeededGrants) MetBy(granted []string) bool { return len(n.missing(granted)) == 0 }

// UpFlags returns the flags of `wakefs up` with which a node can run a script, apart from
// --allow-http.
func UpFlags(s *script.Spec) string { return flagsOf(GrantsOfSpec("", s).Grants) }

func flagsOf(grants []string) string {
	flags := slices.DeleteFunc(slices.Clone(grants), func(g string) bool { return isBuildGrant(g) || isImageGrant(g) })
	for i, g := range flags {
		if !isFlag(g) {
			flags[i] = "--allow-run " + g
		}
	}
	return strings.Join(flags, " ")
}

// DescribeGrants completes "the node may …". conjunction is "and" or "or".
func DescribeGrants(grants []string, conjunction string) string {
	var parts []string
	conjunction = " " + conjunction + " "
	if programs := slices.DeleteFunc(slices.Clone(grants), isFlag); len(programs) > 0 {
		parts = append(parts, "run "+strings.Join(programs, conjunction))
	}
	for _, g := range grants {
		switch {
		case strings.HasPrefix(g, grantTCP):
			parts = append(parts, "connect to "+g[len(grantTCP):])
		case strings.HasPrefix(g, worker.GrantProgram):
			_, file, _ := strings.Cut(g, "=")
			parts = append(parts, "run "+file)
		case strings.HasPrefix(g, worker.GrantPath):
			parts = append(parts, "show programs "+g[len(worker.GrantPath):])
		case slices.ContainsFunc(grants, isImageGrant) && (g == worker.GrantLoopback || g == worker.GrantFiles):
		case isImageGrant(g):
			parts = append(parts, "run its image")
		case g == worker.GrantLoopback:
			parts = append(parts, "give programs a loopback network")
		case g == worker.GrantScratch:
			parts = append(parts, "give programs scratch space")
		case g == worker.GrantFiles && slices.ContainsFunc(grants, isBuildGrant):
			parts = append(parts, "run compiled functions")
		case isBuildGrant(g) && !slices.Contains(grants, worker.GrantFiles):
			parts = append(parts, "run a build for protocol "+g[len(worker.GrantCompiled):])
		case g == worker.GrantFiles:
			parts = append(parts, "run programs that are kept in wakefs")
		}
	}
	return strings.Join(parts, conjunction)
}

func (n *NeededGrants) AllowCommand() string { return "`" + egress.AllowCommand(n.function) + "`" }

// Obstacle completes "the node …" for one that allows all needed grants, but cannot use one of them
// at present. It returns "" for any other node.
func (n *NeededGrants) Obstacle(granted []string) string {
	missing := n.missing(granted)
	failure := func(grant string) string { return worker.GrantFailure(granted, grant, n.Owner) }
	isRefused := func(grant string) bool { return failure(grant) == "" }
	if len(missing) == 0 || slices.ContainsFunc(missing, isRefused) {
		return ""
	}
	return fmt.Sprintf("cannot %s: %s", DescribeGrants(missing[:1], "or"), failure(missing[0]))
}

// HasImage reports whether the function runs its command in an image.
func (n *NeededGrants) HasImage() bool { return slices.ContainsFunc(n.Grants, isImageGrant) }

// WithoutImage returns what the function needs before a node unpacks its image.
func (n NeededGrants) WithoutImage() NeededGrants {
	n.Grants = slices.DeleteFunc(slices.Clone(n.Grants), isImageGrant)
	return n
}

// ImageState returns how far a node is from running a function that has an image.
func (n *NeededGrants) ImageState(granted []string) worker.ImageState {
	others := n.WithoutImage()
	s, unpacks := worker.StateOfImage(granted, n.Grants[slices.IndexFunc(n.Grants, isImageGrant)], n.Owner)
	switch failure := worker.SandboxFailure(granted); {
	case failure != "":
		return worker.ImageState{Failure: failure}
	case !others.MetBy(granted):
		return worker.ImageState{Failure: fmt.Sprintf("it does not allow the function; run %s on it", n.AllowCommand())}
	case !unpacks:
		return worker.ImageState{Failure: "its release of wakefs has no images; upgrade it"}
	}
	return s
}

// Advise says what to do if no node has all of the grants. anywhere is the grants of all nodes.
func (n *NeededGrants) Advise(anywhere []string) string {
	command, failure := n.AllowCommand(), worker.SandboxFailure(anywhere)
	needsSandbox := func(grant string) bool { return !strings.HasPrefix(grant, grantTCP) }

	missing := n.missing(anywhere)
	if slices.Contains(missing, worker.GrantScratch) {
		command = "`" + egress.AllowCommand(n.function) + " " + worker.GrantScratch + "`"
	}
	switch {
	case len(missing) == 0:
		return fmt.Sprintf("no single node may %s: run %s on a node", DescribeGrants(n.Grants, "and"), command)
	case failure != "" && slices.ContainsFunc(missing, needsSandbox):
		return fmt.Sprintf("no node can %s; on a node that allows programs: %s", DescribeGrants(missing, "or"), failure)
	case len(missing) == 1 && isImageGrant(missing[0]):
		return "no node has its image: see `wakefs function show`, which says why for each node"
	case len(missing) == 1 && isBuildGrant(missing[0]):
		return fmt.Sprintf("no node may %s: build it for the nodes' processor with their release of wakefs, "+
			"and check that vm.memfd_noexec is below 2 there", DescribeGrants(missing, "or"))
	default:
		return fmt.Sprintf("no node may %s: run %s on a node", DescribeGrants(missing, "or"), command)
	}
}
