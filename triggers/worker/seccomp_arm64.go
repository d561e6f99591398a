package worker

// archRules returns the rules for system calls specific to this architecture.
func archRules() []rule { return nil }

// archStartRules returns the rules with which a Go program can start on this architecture.
func archStartRules() []rule { return nil }
