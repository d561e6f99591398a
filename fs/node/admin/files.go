package admin

import (
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
)

// The calls about what has become of files.
const (
	ListFiles         Stream[FilesRequest, FilesReport]        = "trigger.files"
	ShowFolder        Method[FolderRequest, FolderOutcomes]    = "trigger.folder"
	ListAside         Method[FolderRequest, List[AsideFolder]] = "trigger.aside"
	RunMissing        Stream[RunRequest, RunReport]            = "trigger.run-missing"
	DismissRejections Method[FunctionRequest, None]            = "trigger.dismiss"
	RunByState        Stream[StateRunRequest, RunReport]       = "trigger.run-by-state"
	DismissFile       Method[DismissRequest, Outcome]          = "trigger.dismiss-file"
)

// StateRunRequest is the request of "trigger.run-by-state". Of the RunRequest, only Trigger, Over,
// DryRun and Effects count.
type StateRunRequest struct {
	RunRequest
	States  []fs.FileState `json:"states"`
	Version string         `json:"version,omitempty"` // a prefix of that of a file's last call
}

// CheckStates returns an error unless a run can choose files by each of the states.
func CheckStates(states []fs.FileState) error {
	cannotRun := func(s fs.FileState) bool { return s == fs.FileWaiting || !slices.Contains(fs.FileStates, s) }
	if len(states) == 0 || slices.ContainsFunc(states, cannotRun) {
		return errors.New("expected one or more of the states done, rejected, failed, missing, skipped and unknown")
	}
	return nil
}

// DismissRequest is the request of "trigger.dismiss-file". The response is what the file was
// before.
type DismissRequest struct {
	Trigger string `json:"trigger"`
	Path    []byte `json:"path"` // the file's, or the one to which it was sent
}

// An Outcome is what has become of one file, or one quiet folder, at one function.
type Outcome struct {
	Path     string        `json:"path"`
	RawPath  []byte        `json:"path_base64,omitempty"` // the bytes of Path, if they are not UTF-8
	Folder   bool          `json:"folder,omitempty"`
	Function string        `json:"function"`
	State    fs.FileState  `json:"state"`
	Cause    fs.StateCause `json:"cause,omitempty"`
	// Outside says that no rule selects its path, as after a move by --failed.
	Outside bool `json:"outside_rules,omitempty"`

	// Reason is why the function has rejected the file. It is written for whoever may read the file.
	Reason string `json:"reason,omitempty"`
	// Error is that of the last failed attempt. It is only for the function's owner.
	Error string `json:"error,omitempty"`
	// Unfinished says that the file has failed because its writer broke off.
	Unfinished bool `json:"unfinished,omitempty"`

	// Invocation is the event by which the file waits or has failed, or else its last call.
	Invocation fs.InvocationID `json:"invocation,omitempty"`
	// Time is that of this event, or that at which this call has ended.
	Time    time.Time `json:"time,omitzero"`
	Version string    `json:"version,omitempty"` // how the version of the function began in that call
	Running bool      `json:"running,omitempty"` // it waits, and its call is under way

	// SentTo is the path from which its call has moved a rejected or done file out of the rules.
	SentTo string `json:"sent_to,omitempty"`
	// Superseded says that a later file has since been sent to that path.
	Superseded bool `json:"superseded,omitempty"`
	// Late is a file that has come after the call for this marker.
	Late string `json:"late,omitempty"`
	// Wait says why its event is not running. Only a request for one name sets it.
	Wait wait.Reason `json:"wait,omitzero"`

	// These are only for FolderRequest.Related.
	Head bool `json:"head,omitempty"` // the name is that of another part of this unit
	Gone bool `json:"gone,omitempty"` // the file has been deleted, and Path was its last
}

// OutcomeOf converts what the metadata has found.
func OutcomeOf(from *fs.Outcome) Outcome {
	o := Outcome{
		Path: from.Path, Folder: from.Attr.IsDir(), Function: from.Trigger, State: from.State, Cause: from.Cause,
		Reason: from.Reason, Outside: from.Outside, SentTo: from.SentTo, Superseded: from.Superseded,
		Head: from.IsHead, Gone: from.Gone,
	}
	if from.Stray != nil && !from.Outside {
		o.Late = from.Stray.Path
	}
	if !utf8.ValidString(o.Path) {
		o.RawPath = []byte(o.Path)
	}

	if inv := from.Event; inv != nil {
		o.Invocation = inv.ID
		o.Time = time.Unix(0, inv.Event.Time)
		o.Error = inv.Error
		o.Unfinished = inv.Held()
	} else if from.Time != 0 {
		o.Invocation = from.Call
		o.Time = time.Unix(0, from.Time)
		o.Version = from.Version
	}
	return o
}

// ExactPath returns the path as it was before JSON replaced any of its bytes.
func (o *Outcome) ExactPath() string {
	if o.RawPath != nil {
		return string(o.RawPath)
	}
	return o.Path
}

type (
	// FilesRequest is the request of "trigger.files".
	FilesRequest struct {
		Trigger string `json:"trigger"`
		All     bool   `json:"all,omitempty"` // list every file, and not only those that need a person
	}
	// A FilesReport continues the response to "trigger.files".
	FilesReport struct {
		Files  []Outcome               `json:"files,omitempty"` // those since the last report
		Counts map[fs.FileState]uint64 `json:"counts"`          // of all files so far
		Hidden uint64                  `json:"hidden"`          // the skipped ones with fs.CauseHidden
		// UnknownOutside counts the unknown files that no rule selects.
		UnknownOutside uint64 `json:"unknown_outside_rules,omitempty"`
		// RejectedInARow is as in Function.
		RejectedInARow uint64 `json:"rejected_in_a_row"`
		Done           bool   `json:"done"`
	}

	// FolderRequest is the request of "trigger.folder", which asks what all functions have made of
	// some files in one folder.
	FolderRequest struct {
		Folder []byte `json:"folder"` // a clean, absolute path without symbolic links
		// Names has at most MaxFolderNames. Without any, the request is for the whole folder, and
		// the response lists only the first files that need a person.
		Names [][]byte `json:"names,omitempty"`
		// Reader selects only the files that this user may find and read.
		Reader *fs.Cred `json:"reader,omitempty"`
		// Related adds the outcomes of durable watches. It also makes each of Names stand for the file
		// that was last sent to its path, and for the unit of which it is a part.
		Related bool `json:"related,omitempty"`

		// These are for a request without Names.

		Deep  bool   `json:"deep,omitempty"`  // include the subfolders
		Step  int    `json:"step,omitempty"`  // look at no more entries than this; 0 for all
		After []byte `json:"after,omitempty"` // begin after this path, which is relative to Folder
	}
	// FolderOutcomes is the response to "trigger.folder".
	FolderOutcomes struct {
		Files List[Outcome] `json:"files"` // a file's outcomes follow each other
		// NeedPerson and Waiting count the files that have such an outcome, listed or not.
		NeedPerson int `json:"need_person"`
		Waiting    int `json:"waiting"`
		// Next is the After of the next step, if more entries may follow. A step lists all that it
		// counts.
		Next []byte `json:"next,omitempty"`
	}
)

// An AsideFolder is one into which the functions of another have moved rejected files. The call
// "trigger.aside" lists those in which the reader has files that need a person.
type AsideFolder struct {
	Folder     []byte `json:"folder"`
	NeedPerson int    `json:"need_person"`
}

// MaxFolderNames limits FolderRequest.Names, and the files in the response for a whole folder.
const MaxFolderNames = 1000
