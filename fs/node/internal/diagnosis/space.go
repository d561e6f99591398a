package diagnosis

// fullAdvice says what to do about full disks.
func (d *diagnosis) fullAdvice() string { return "delete files, or add a disk or a node" }
