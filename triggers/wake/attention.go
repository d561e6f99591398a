package wake

// A Problem is something that needs a person, as `wakefs status` shows it.
type Problem struct {
	ID     string // stays the same while the problem lasts, although the texts may change
	Kind   string // such as "disk-failed" or "function-fails"
	Node   string // the ID of the node that has it, if it is one node's
	What   string
	Advice string // what to do
}

// MaxProblems is how many entries [Context.Attention] returns at most.
const MaxProblems = 500

// Monitor is the part of a Host that provides the state of the cluster. Its error messages
// are meant for users. An error matches fs.ErrPermission if the function may not ask.
type Monitor interface {
	Attention() ([]Problem, error)
}

// Attention returns what needs a person in the cluster, worst first. The list is empty if all is
// well. It fails if a part of the list cannot be known, as during an election.
//
// The script needs //wake:allow status, and must belong to root or to the user who runs the node.
// The list is that of the moment, and not a part of the call's transaction.
func (c *Context) Attention() ([]Problem, error) {
	return c.ask("status", c.host.Attention)
}
