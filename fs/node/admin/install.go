package admin

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

type (
	// InstallRequest is the request of "trigger.install", which plans or makes changes of
	// functions. Each is made or refused on its own. The response is an Installed for each, in the
	// same order.
	InstallRequest struct {
		Functions []funcapi.InstallRequest `json:"functions"`
		// As is the user whose permissions apply. The zero value is root.
		As fs.Cred `json:"as"`
	}
	// BuildPiece is a part of the build of a compiled function, which is sent ahead of its
	// installation.
	BuildPiece struct {
		ID     string `json:"id"`
		Offset int    `json:"offset"`
		Data   []byte `json:"data"`
	}
	// Installed is the outcome of an funcapi.InstallRequest. Without an Error, and unless that was a
	// dry run, the version of the plan is live.
	Installed struct {
		funcapi.Plan
		Diff string `json:"diff,omitempty"` // from the live version, for a dry run
		// Needs lists what the cluster lacks for the function's calls to succeed.
		Needs []string `json:"needs,omitempty"`
		// Warnings are those of install.Installer.Warnings.
		Warnings []string `json:"warnings,omitempty"`
		// Stranded counts the waiting events, of the first 10,000, whose files it does not select
		// or may not read.
		Stranded int `json:"stranded,omitempty"`
		// Disabled says that the function is, and stays, disabled.
		Disabled bool `json:"disabled,omitempty"`

		Error  string               `json:"error,omitempty"`
		Errors funcapi.ScriptErrors `json:"errors,omitempty"` // Error in parts, if it is about the files
	}
	// AppliedRequest is the request of "trigger.applied". The response is the list of the Functions
	// that an apply with this label has installed.
	AppliedRequest struct {
		Label string `json:"label"`
	}

	// Checked is what `wakefs function check` finds for one function.
	Checked struct {
		Name   string          `json:"name"`
		Script string          `json:"script"` // its local path
		Errors List[FileError] `json:"errors"`
	}
	// FileError is an error in a local file.
	FileError struct {
		File    string `json:"file"`
		Line    int    `json:"line,omitempty"`   // from 1; 0 if it is about the whole function
		Column  int    `json:"column,omitempty"` // from 1, in bytes
		Message string `json:"message"`
	}
)
