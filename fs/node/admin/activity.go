package admin

import (
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// The requests and responses that only the console makes. The leader answers from memory. Of the
// calls under former leaders it has only summaries, which lack a Version.
type (
	// Activity is an element of the response to "trigger.activity", which is sorted by name.
	Activity struct {
		Name       string   `json:"name"`
		State      string   `json:"state"`
		Owner      uint32   `json:"owner"`
		On         []string `json:"on,omitempty"`
		Backlog    uint64   `json:"backlog,omitempty"`
		Dead       uint64   `json:"dead,omitempty"`
		Refused    bool     `json:"refused,omitempty"` // the latest save was
		Unrunnable string   `json:"unrunnable,omitempty"`
		// Asks says that it has asked for a person; see Function.Problems.
		Asks           bool   `json:"asks,omitempty"`
		RejectedInARow uint64 `json:"rejected_in_a_row,omitempty"`
		NeedsPerson    bool   `json:"needs_person,omitempty"` // see Function.NeedsPerson
		// Calls and Failed count the attempts of the last hour.
		Calls   uint64    `json:"calls,omitempty"`
		Failed  uint64    `json:"failed,omitempty"`
		LastAt  time.Time `json:"last_at,omitzero"`
		Last    string    `json:"last,omitempty"` // the path of the last call's event
		Outputs []Output  `json:"outputs,omitempty"`
	}
	// Output is a folder below which a function has written.
	Output struct {
		Folder string `json:"folder"`
		Calls  uint64 `json:"calls"`
		Last   string `json:"last"` // the file that was written last
	}

	// RecentRequest is the request of "trigger.recent". Empty fields select all entries.
	RecentRequest struct {
		Trigger    string  `json:"trigger,omitempty"`
		Owner      *uint32 `json:"owner,omitempty"`
		Path       []byte  `json:"path,omitempty"` // of the event
		Invocation uint64  `json:"invocation,omitempty"`
		Last       int     `json:"last"`
	}
	// Recent is the response to "trigger.recent".
	Recent struct {
		Entries []Entry `json:"entries"` // newest first
		// The attempts of the selected owner's functions in each minute of the last hour, oldest first.
		Calls  [Minutes]uint64 `json:"calls"`
		Failed [Minutes]uint64 `json:"failed"`
		// Partial says that these may lack calls under a former leader.
		Partial bool `json:"partial,omitempty"`
	}

	// TryRequest is the request of "trigger.try", which checks a script that is not saved, and calls
	// it as Owner without keeping its changes.
	TryRequest struct {
		Trigger string            `json:"trigger"`
		Files   map[string]string `json:"files"` // as in FunctionDetail
		Owner   fs.Cred           `json:"owner"`
		// Call asks for a call: for the arrival of Path or, without one, for the schedule.
		Call bool   `json:"call,omitempty"`
		Path []byte `json:"path,omitempty"`
	}
	// Tried is the response to "trigger.try".
	Tried struct {
		Errors funcapi.ScriptErrors `json:"errors,omitempty"` // why it would be refused
		Call   *Entry               `json:"call,omitempty"`
		Asleep bool                 `json:"asleep,omitempty"` // no rule matches Path
		// Files has what the call would have written.
		Files []funcapi.PreviewFile `json:"files,omitempty"`
	}
)

// Minutes is how far Recent looks back.
const Minutes = 60
