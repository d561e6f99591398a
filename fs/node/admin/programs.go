package admin

// Programs says which programs functions can run on a node.
type Programs struct {
	Allowed List[string]         `json:"allowed"` // by --allow-run or a grant, sorted
	Missing List[MissingProgram] `json:"missing"` // those among them that cannot be started
	Sandbox List[string]         `json:"sandbox"` // active layers; empty if no program is allowed
	Lacks   List[string]         `json:"lacks"`   // layers that the machine does not provide, and why
	// the node's flags that give programs more, such as --allow-loopback
	Extras []string `json:"extras,omitempty"`
	TCP    []string `json:"tcp,omitempty"` // where functions and their programs may connect
	// why the sandbox does not work, so that no program can run
	Error string `json:"error,omitempty"`
}

// MissingProgram is an allowed program that cannot be started.
type MissingProgram struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
