package admin

import (
	"github.com/wakefs/wakefs/fs"
)

// FollowFile asks what the calls for a file have led to. Release 0.10.0 does not serve it.
const FollowFile Method[FollowRequest, Descent] = "trigger.follow"

type (
	// FollowRequest is the request of "trigger.follow".
	FollowRequest struct {
		Path RawPath `json:"path"` // clean, absolute and without symbolic links
		// Reader selects only the files that this user may find and read.
		Reader *fs.Cred `json:"reader,omitempty"`
		// Probe asks only whether a queued event makes Descent.Pending true, which costs little.
		Probe bool `json:"probe,omitempty"`
	}

	// Descent is the response to "trigger.follow".
	Descent struct {
		// Stages is a tree, depth first. Those without After are the calls for the file itself, and
		// have only their results.
		Stages List[Stage] `json:"stages"`
		// Pending says that a call is under way, or is to come without the help of a person.
		Pending bool `json:"pending,omitempty"`
		// Unfinished counts the files that wait or need a person, whether Stages has them or not.
		Unfinished int  `json:"unfinished,omitempty"`
		Cut        bool `json:"cut,omitempty"` // Stages is not complete, since there is too much
	}

	// A Stage is what one function has made of the results of another.
	Stage struct {
		Function string `json:"function"`
		// After names the functions that have led to this one, beginning with that of the file
		// itself.
		After  []string             `json:"after,omitempty"`
		Counts map[fs.FileState]int `json:"counts,omitempty"`
		// Files has the first MaxStageFiles in each state, but a file that is done only if no other
		// is.
		Files []Outcome `json:"files,omitempty"`
		// Results counts the files that its calls have written, as far as history has them. Wrote
		// has the first MaxStageFiles by name.
		Results int      `json:"results,omitempty"`
		Wrote   []string `json:"wrote,omitempty"`
	}
)

// MaxStageFiles limits the lists of a Stage.
const MaxStageFiles = 3

// StageStates lists the states that a Stage counts, in the order in which they are shown.
var StageStates = []fs.FileState{fs.FileFailed, fs.FileRejected, fs.FileMissing, fs.FileWaiting, fs.FileSkipped, fs.FileDone}

// InState returns the listed files in a state, and counts the others in that state.
func (s *Stage) InState(state fs.FileState) (listed []Outcome, others int) {
	for _, o := range s.Files {
		if o.State == state {
			listed = append(listed, o)
		}
	}
	return listed, s.Counts[state] - len(listed)
}
