// Package testkit is what the tests of many packages need: seeds, waiting for a condition, reserved
// ports, simulated time, the removal of directories in use, and skipping without root or FUSE.
package testkit

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed of a randomized test: $WAKEFS_SEED, or 1 so that runs repeat. It logs how
// to rerun the test.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(1)
	if v := os.Getenv("WAKEFS_SEED"); v != "" {
		var err error
		if seed, err = strconv.ParseUint(v, 10, 64); err != nil {
			t.Fatalf("WAKEFS_SEED: %v", err)
		}
	}
	t.Logf("WAKEFS_SEED=%d go test -run '^%s$'", seed, t.Name())
	return seed
}

// Rand makes random numbers from the test's Seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// Rapid configures pgregory.net/rapid from a TestMain: a fixed seed, few enough checks to be quick,
// and no failure files. Flags on the command line take precedence.
func Rapid() { RapidChecks(70) }

// RapidChecks is Rapid with another number of checks for each property.
func RapidChecks(checks int) {
	flag.Parse()
	steps := 50
	if testing.Short() { // rapid divides by these, but a quick test runs only under -short in the gate
		checks *= 5
		steps *= 2
	}

	for name, value := range map[string]string{
		"seed":       cmp.Or(os.Getenv("WAKEFS_SEED"), "1"),
		"steps":      strconv.Itoa(steps),
		"checks":     strconv.Itoa(checks),
		"nofailfile": "true",
	} {
		if f := flag.Lookup("rapid." + name); f.Value.String() == f.DefValue {
			if err := f.Value.Set(value); err != nil {
				panic(err)
			}
		}
	}
}
