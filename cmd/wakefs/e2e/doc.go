// Package e2e holds the end-to-end tests of the wakefs binary. They run wakefs as a user does: as
// separate processes, through real mounts. They assert outcomes, never durations or which node
// leads.
package e2e
