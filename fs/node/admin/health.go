package admin

type (
	// Health is the response to "health": whether the node is ready, and the checks that were made.
	// Checking stops at the first failure.
	Health struct {
		Ready  bool        `json:"ready"`
		Checks List[Check] `json:"checks"`
	}
	// Check is the result for one part: node, metadata, mount or replica.
	Check struct {
		Name   string `json:"name"`
		OK     bool   `json:"ok"`
		Reason string `json:"reason,omitempty"`
	}
)
