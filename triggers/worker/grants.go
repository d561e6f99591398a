package worker

import (
	"cmp"
	"slices"

	"github.com/wakefs/wakefs/triggers/script"
)

// A Grant is something that a script needs, and that only some nodes give. It is comparable.
type Grant struct {
	Kind GrantKind
	Name string
	File string // for GrantProgramFile and GrantImage

	Protocol int  // for GrantBuild
	Scratch  bool // for GrantImage: not every kernel runs a container without scratch space
}

// A GrantKind says what a Grant is for, and what its Name is.
type GrantKind uint8

// The kinds.
const (
	GrantProgram     GrantKind = iota + 1 // the program Name, wherever the node has it
	GrantProgramFile                      // the program Name, in the machine's File
	GrantPath                             // programs may read the machine's path Name
	GrantLoopback                         // see Sandbox
	GrantFiles                            // see Sandbox
	GrantScratch                          // see Sandbox
	GrantBuild                            // a build for the architecture Name; all if empty
	GrantImage                            // the image with the digest Name, in the archive File
	GrantTCP                              // connections to Name, which is HOST:PORT
)

// Needs returns the grants without which a node cannot run a script.
func Needs(spec *script.Spec) (list []Grant) {
	for _, name := range spec.Run {
		if file := spec.RunFiles[name]; file != "" {
			list = append(list, Grant{Kind: GrantProgramFile, Name: name, File: file})
		} else if !script.IsProgramFile(name) {
			list = append(list, Grant{Kind: GrantProgram, Name: name})
		}
	}
	if len(list) < len(spec.Run) || spec.Compiled || spec.Image != nil {
		list = append(list, Grant{Kind: GrantFiles})
	}
	for _, at := range spec.NodePaths {
		list = append(list, Grant{Kind: GrantPath, Name: at})
	}
	if spec.Build != nil {
		list = append(list, grantOf(spec.Build))
	}
	if spec.Loopback {
		list = append(list, Grant{Kind: GrantLoopback})
	}
	if spec.Scratch > 0 {
		list = append(list, Grant{Kind: GrantScratch})
	}
	if spec.Image != nil {
		list = append(list, ImageGrant(spec))
	}
	for _, destination := range spec.TCP {
		list = append(list, Grant{Kind: GrantTCP, Name: destination})
	}
	return list
}

// Granted is a Grant as one node gives it.
type Granted struct {
	Grant
	// Restricted limits the grant to the functions of Users. Root has a path in any case, but an
	// image only if root is among the Users.
	Restricted bool
	Users      []uint32

	Failure   string // why the node cannot use the grant at present, and what to do
	Unpacking bool   // an image is not ready yet
	Percent   int    // of its archive that the node has read meanwhile
}

func (g *Granted) isFor(grant Grant, user uint32) bool {
	isRootsPath := user == 0 && g.Kind == GrantPath
	return g.Grant == grant && (!g.Restricted || isRootsPath || slices.Contains(g.Users, user))
}

// Grants is what a node gives to functions at present. The zero value gives nothing.
type Grants struct {
	List           []Granted
	SandboxFailure string // why no program can run
}

// Add adds grants that are usable, and for all users.
func (gs *Grants) Add(grants ...Grant) {
	for _, grant := range grants {
		gs.List = append(gs.List, Granted{Grant: grant})
	}
}

// With returns what gs or other give.
func (gs Grants) With(other Grants) Grants {
	return Grants{
		List:           slices.Concat(gs.List, other.List),
		SandboxFailure: cmp.Or(gs.SandboxFailure, other.SandboxFailure),
	}
}

// Gives reports whether the functions of a user can use a grant now.
func (gs Grants) Gives(grant Grant, user uint32) bool {
	return slices.ContainsFunc(gs.List, func(g Granted) bool {
		return g.isFor(grant, user) && g.Failure == "" && !g.Unpacking
	})
}

// Find returns a grant as a user has it, or the zero value. Other users do not learn its Failure,
// because that tells of a path that may be private.
func (gs Grants) Find(grant Grant, user uint32) Granted {
	i := slices.IndexFunc(gs.List, func(g Granted) bool { return g.isFor(grant, user) })
	if i < 0 {
		return Granted{}
	}
	return gs.List[i]
}
