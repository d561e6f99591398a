package overlay

import "fmt"

// A Cause says why the layers cannot give a program what it asks for.
type Cause string

// The causes.
const (
	LeftOut      Cause = "left out"      // the terminal has the file, and the function has not
	Awaited      Cause = "awaited"       // the user has yet to copy the file to Path
	Sent         Cause = "sent"          // an earlier call has made the file, perhaps from its input
	ChangedCode  Cause = "changed code"  // likewise, in place of code that came along
	ReplacedCode Cause = "replaced code" // like ChangedCode, but this call has made the file

	StateUnreadable Cause = "state unreadable"
	StateUnwritable Cause = "state unwritable"
	StateShared     Cause = "state shared" // other users can use the state directory
)

// A Refusal must fail the call. A program that only got an error might go on, with a wrong result.
type Refusal struct {
	Cause Cause
	Label string // the file, as a terminal.Record has it; empty for the state directory
	Path  string // in the Host
	Err   error  // of the Host, or nil
}

func (r *Refusal) Error() string { return fmt.Sprintf("%q: %s", r.Path, r.Cause) }
