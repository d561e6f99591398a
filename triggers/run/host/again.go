package host

// Again implements wake.Stepper.
func (h *Host) Again() error {
	h.again.Store(true)
	return nil
}

// AsksAgain reports whether the function has asked for a further step.
func (h *Host) AsksAgain() bool { return h.again.Load() }
