// Package e2e holds the end-to-end tests of the wakefs binary. They run wakefs as a user does: as
// separate processes, through real mounts. They assert outcomes, never durations or which node
// leads.
//
// The tests run at the same time, each in a process of its own (see package isolate), and do not
// call t.Parallel. `make test` runs those that journeys_test.go names, and `make test-all` all.
package e2e
