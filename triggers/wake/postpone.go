package wake

import "time"

// Postponer is the part of a Host for batches that leave some events waiting. Its error
// messages are meant for users. An error matches fs.ErrInvalid if the event is not one of the
// call's.
type Postponer interface {
	Postpone(e Event, delay time.Duration, reason string) error
	Resumed() bool
}

// Postpone keeps one event of HandleBatch waiting. If the handler succeeds, its changes are
// committed, its other events are done, and e comes again after the delay:
//
//	if !accepted[e.Path] {
//		err = c.Postpone(e, time.Hour, "the shop has not accepted it yet")
//	}
//
// A postponement uses no attempt. `wakefs function waiting` and `why` show the reason during the
// delay, which is at most 24 hours and may be 0. The delay ends early for the same causes as that
// of [RetryAfter], and at each run of the function's schedule.
//
// A postponed event comes again even if its file has changed or gone, so keep what you need with
// [Context.Copy]. Path and Time identify the event. An arrival comes with the type [Remove] if its
// file was deleted at that path after the first postponement, and the path is still free. The same
// holds if a file that replaced it there was deleted. A file that was moved away is not deleted,
// whatever happens to the file later.
//
// A postponed event holds up no new event. The calls for postponed events have no new events, run
// one at a time, and get the events of a path in their order; see [Context.Resumed].
//
// The call fails for good if e is not an event that HandleBatch has received. Handle has
// [Context.Again] and [RetryAfter] instead.
func (c *Context) Postpone(e Event, delay time.Duration, reason string) error {
	return c.tell("postpone", func() error { return c.host.Postpone(e, delay, reason) })
}

// Resumed reports whether an earlier call has committed for the events of this call, with
// [Context.Postpone] or [Context.Again].
func (c *Context) Resumed() bool {
	return c.beginRequest() == nil && c.host.Resumed()
}
