package admin

// A Recall says that a function runs a version of a sample that can lose data. How the function
// came there decides how it is upgraded.
type Recall struct {
	Sample    string `json:"sample"`
	Installed bool   `json:"installed,omitempty"` // by `function install` or `function apply`
	Label     string `json:"label,omitempty"`     // of that apply
}
