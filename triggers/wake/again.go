package wake

// Stepper is the part of a Host for calls that work in steps.
type Stepper interface {
	Again() error
}

// Again asks for a further step. If the handler succeeds, its changes are committed, and it is
// called again with the same event, a new budget and a new [Context.Key]:
//
//	if page.Next != "" {
//		return errors.Join(c.WriteFile("/state/cursor", []byte(page.Next)), c.Again())
//	}
//
// Keep the position in a file, as here, so that the changes of each step happen once. There is no
// limit on steps, and `wakefs function cancel` ends them. They yield to new events, but later
// events of the same file or schedule wait for the last step. HandleBatch uses [Context.Postpone].
func (c *Context) Again() error {
	return c.tell("again", c.host.Again)
}
