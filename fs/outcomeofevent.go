package fs

// OutcomeOfEvent returns the state of an event's file by that event alone.
func OutcomeOfEvent(inv *Invocation) *Outcome {
	o := &Outcome{Trigger: inv.Trigger, Path: inv.Event.Path, State: FileWaiting, Event: inv}
	o.Attr.Mode = inv.Event.Mode
	if inv.Dead {
		o.State = FileFailed
	}
	if inv.Lost() {
		o.Cause, o.Gone = CauseLost, true
	}
	return o
}
