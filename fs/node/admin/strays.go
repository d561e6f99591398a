package admin

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A Stray is a file that was probably meant for a function, and that no call has handled.
type Stray struct {
	Path    string        `json:"path"`
	Cause   fs.StrayCause `json:"cause"`
	Arrived time.Time     `json:"arrived"`
}

// Text says why the file was not handled, and what to do.
func (s *Stray) Text() string {
	why := string(s.Cause) // of a later release
	switch s.Cause {
	case fs.StrayLoneMate:
		why = "the file that needs it has not arrived; bring that file, or remove this one"
	case fs.StrayLate:
		why = "it came after the call for its folder; write the folder's marker again"
	case fs.StrayTemporary:
		why = "its name looks like that of a temporary file; rename it, or remove it"
	case fs.StrayOtherCase:
		why = "the rule matches it only in another case; rename it, or list both cases, as in *.{pdf,PDF}"
	}
	return fmt.Sprintf("%q: %s", s.Path, why)
}
