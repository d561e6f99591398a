// Package e2e holds the end-to-end tests of the wakefs binary. They run wakefs as a user does: as
// separate processes, through real mounts. They assert outcomes, never durations or which node
// leads.
//
// The tests run at the same time, each in a process of its own (see package isolate), and do not
// call t.Parallel.
package e2e
