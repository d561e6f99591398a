package wake

import (
	"encoding/csv"
	"errors"
	"io/fs"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake/internal/tabular"
)

// MaxReason is how many bytes of a reason [Context.Reject] keeps.
const MaxReason = 200

// Rejecter is the part of a Host for calls that give up on a file. Its error messages are
// meant for users. An error matches fs.ErrInvalid if the reason is blank, or if the event has no
// file or is not one of the call's.
type Rejecter interface {
	Reject(e Event, reason string) error
}

// Reject gives up on the file of an event, because no retry can help it. If the handler succeeds,
// its changes are committed as usual, and the file counts as rejected instead of done:
//
//	if errors.Is(err, wake.ErrFormat) {
//		return c.Reject(e, "this is not a table; save it as CSV and send it again")
//	}
//
// Everybody who may read the file sees the reason, so write it for the sender, and log the details.
// It becomes one line of at most [MaxReason] bytes, without secrets. A later reason for the same
// event replaces an earlier one. HandleBatch rejects each event by itself. Only an arrival marks
// its file; the rejection of another event is logged and counted.
//
// The call fails for good if the reason is blank, if e has no file or is not an event that the
// handler has received, or if the handler also calls [Context.Again].
func (c *Context) Reject(e Event, reason string) error {
	return c.tell("reject", func() error { return c.host.Reject(e, reason) })
}

// plainCSVErrors rewords the errors of package csv for a sender who knows spreadsheets.
var plainCSVErrors = strings.NewReplacer(
	"record on line", "the row on line",
	"; parse error on line", ", up to line",
	"parse error on line", "line",
	csv.ErrFieldCount.Error(), "it has too many or too few columns",
	csv.ErrQuote.Error(), "a quotation mark is missing, or is one too many",
	csv.ErrBareQuote.Error(), "a value has a quotation mark, and so must itself be in quotation marks",
)

// ReasonOf returns what an error of this package says to the sender of a file, for
// [Context.Reject]. It leaves out the path, and a remedy that only the function's owner can apply.
func ReasonOf(err error) string {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}

	text := strings.TrimPrefix(err.Error(), ErrFormat.Error()+": ")
	if first, _, _ := strings.Cut(text, " "); strings.HasSuffix(first, ":") { // such as "zip:"
		text = err.Error()
	}

	text, _, namesOption := strings.Cut(plainCSVErrors.Replace(text), tabular.WhereToSet)
	if remedy := strings.LastIndex(text, "; if "); namesOption && remedy > 0 {
		return text[:remedy]
	}
	return text
}
