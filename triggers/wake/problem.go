package wake

// The limits of [Context.SetProblem].
const (
	MaxOwnProblems = 8       // at a time, for each function
	MaxProblemName = 40      // bytes
	MaxProblemText = 4 << 10 // bytes; a longer text is cut
)

// ProblemSetter is the part of a Host for functions that need a person. Its error messages
// are meant for users. An error matches fs.ErrInvalid for a bad name, and for one problem too many.
type ProblemSetter interface {
	SetProblem(name, text string) error
}

// SetProblem says that the function needs a person, or takes that back if text is empty:
//
//	if res.Status == 401 {
//		err := errors.New("the shop refuses the key; replace it with `wakefs secret add shop`")
//		return errors.Join(c.SetProblem("login", err.Error()), wake.RetryAfter(time.Hour, err))
//	}
//	return c.SetProblem("login", "")
//
// The problem lasts until a call takes it back, or the function gets a new version or is removed.
// Meanwhile `wakefs status` and alerts have its name, which tells it from the function's other
// problems, and consists of lowercase letters, digits and hyphens. The text is shown like the
// function's errors, as by `wakefs function show`, and without secrets.
//
// It takes effect when the handler ends. Unlike a change to a file, it does so even if the call
// fails or is postponed. A preview only logs it. Saying the same again writes nothing, so each call
// may do that.
func (c *Context) SetProblem(name, text string) error {
	return c.tell("set problem", func() error { return c.host.SetProblem(name, text) })
}
