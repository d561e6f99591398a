package wait

// IsBlocked reports whether an event waits for another function until a person acts: that function
// has failed on a file, has rejected it, or is not live. No command waits for such an event.
func (r Reason) IsBlocked(isLive func(function string) bool) bool {
	return r.Cause == FailedStage || (r.Cause == Stage && !isLive(r.Function))
}
