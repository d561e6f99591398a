package wake

// Failure returns why the event has failed for good, or "" in an ordinary call. A function with
// //wake:failures is called once more for an event that a failed call would make a dead letter.
// None of the changes of the failed calls exist:
//
//	if reason := c.Failure(); reason != "" {
//		return c.Rename(e.Path, "/rejected/"+e.Name)
//	}
//
// If this call succeeds, the file counts as rejected. Its readers learn only that it could not be
// processed, unless the call gives them a reason with [Context.Reject]. If the call fails, the
// event becomes a dead letter with both errors. There is no such call for an event that was
// canceled or held back.
func (c *Context) Failure() string {
	if c.beginRequest() != nil {
		return ""
	}
	return c.host.Failure()
}
