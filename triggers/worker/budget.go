package worker

import "fmt"

// A Resource is what one budget limits. Its value is its name in //wake:budget.
type Resource string

// The resources.
const (
	CPU     Resource = "cpu"
	Wall    Resource = "wall"
	Memory  Resource = "memory"
	Scratch Resource = "scratch"
	Read    Resource = "read"
	Write   Resource = "write"
	Ops     Resource = "ops"
)

// isRepeatable reports whether the same input would exceed the budget again. Unlike time and
// memory, these resources do not depend on the machine.
func (r Resource) isRepeatable() bool { return r == Read || r == Write || r == Ops }

// budgetError is the error of a call that would exceed a budget.
type budgetError struct {
	resource Resource
	limit    string // as in a directive
}

func (e *budgetError) Error() string {
	return fmt.Sprintf("%s budget of %s exceeded", e.resource, e.limit)
}
