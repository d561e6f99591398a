package funcapi

import (
	"encoding/json"

	"github.com/wakefs/wakefs/fs"
)

// An Origin says where a function was installed from.
type Origin struct {
	Lock
	// Trusted is false if a user other than the Installer's may have written the lock.
	Trusted bool `json:"trusted"`
	// Differs says that the version has other files than those installed: it is edited or rolled
	// back.
	Differs bool `json:"differs,omitempty"`
}

// A Lock says where the files of an installation came from.
type Lock struct {
	// Source is a sample's name, an absolute path, a git URL without credentials, or a module path.
	Source string `json:"source,omitempty"`
	// Function is the function's name in the source.
	Function string `json:"function,omitempty"`
	Ref      string `json:"ref,omitempty"`    // a tag or branch, or a module's version
	Commit   string `json:"commit,omitempty"` // of a git repository
	SHA256   string `json:"sha256"`           // see install.Sum
	Label    string `json:"label,omitempty"`  // of the apply that installed it
}

// Text returns the content of the lock file.
func (l *Lock) Text() string {
	b, _ := json.MarshalIndent(l, "", "  ") // it cannot fail for strings
	return string(b) + "\n"
}

// An Action is what an InstallRequest does, named like its command.
type Action string

// The actions.
const (
	Install Action = "install" // add a function; the values in its files are ignored
	Upgrade Action = "upgrade" // replace the files of an installation, and keep its values
	Apply   Action = "apply"   // add or replace a function, with the values in its files
	Set     Action = "set"     // change the values of any function
)

// An InstallRequest asks for a change of one function.
type InstallRequest struct {
	Action Action `json:"action"`
	Name   string `json:"name"`
	// Files are keyed for Name, as package script takes them; see install.Rename. Set has none.
	Files map[string]string `json:"files,omitempty"`
	// Private makes the files that are written readable by their owner alone.
	Private bool `json:"private,omitempty"`
	// Lock says where Files came from. Its SHA256 is computed.
	Lock   Lock              `json:"lock"`
	Values map[string]string `json:"values,omitempty"`
	Reset  []string          `json:"reset,omitempty"` // parameters that get their defaults again
	// Owner is the user and group that it runs as. Without one, a function keeps its owner, and a
	// new one gets the owner of its folder, or that of its label, or else Installer.Owner.
	Owner *fs.Cred `json:"owner,omitempty"`
	// Force replaces files that were edited, or that were not installed by this action. For Set, it
	// replaces files that are not live with those that are.
	Force      bool `json:"force,omitempty"`
	AllowWider bool `json:"allow_wider,omitempty"` // Set needs no such consent
	DryRun     bool `json:"dry_run,omitempty"`
	// Token, if set, is that of the plan which the user has agreed to.
	Token string `json:"token,omitempty"`
}

// A Plan is what an InstallRequest does, as a person sees it before agreeing.
type Plan struct {
	Name     string       `json:"name"`
	Version  string       `json:"version"`
	Previous string       `json:"previous,omitempty"` // the live version before
	Owner    uint32       `json:"owner"`
	Lock     *Lock        `json:"lock,omitempty"` // nil for Set
	Params   []Param      `json:"params,omitempty"`
	Rights   []ReviewLine `json:"rights"`            // see install.Describe
	Changes  []ReviewLine `json:"changes,omitempty"` // see install.Changes
	Wider    []ReviewLine `json:"wider,omitempty"`   // see install.Wider
	// New says that there was no such function, and Same that there is nothing to change.
	New  bool `json:"new,omitempty"`
	Same bool `json:"same,omitempty"`
	// Token identifies the plan, and the state that it starts from.
	Token string `json:"token"`
}

// A ReviewLine is one statement of a review, such as "requests" and a URL. Its text comes from the
// function's author, and may have any characters.
type ReviewLine struct {
	What string `json:"what"`
	Text string `json:"text"`
}
