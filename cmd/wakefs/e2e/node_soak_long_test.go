//go:build soak

package e2e

import "testing"

func TestSoakLong(t *testing.T) { runSoak(t, envInt(t, "WAKEFS_SOAK", 300)) }
