package node

import "cmp"

// StateDir returns the directory of this machine's credentials: State, or else the user's default.
func (cfg AttachConfig) StateDir() string { return cmp.Or(cfg.State, stateDir()) }
