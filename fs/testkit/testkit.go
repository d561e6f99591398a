// Package testkit is what the tests of many packages need: seeds, waiting for a condition, reserved
// ports and simulated time.
package testkit

import (
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed is that of a randomised test: 1, so that each run is the same, or $WAKEFS_SEED. The test's log says how to run it again.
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

// Rapid is called by the TestMain of a package that uses pgregory.net/rapid: its tests begin with the same seed, do as much as is quick, and leave no files.
// What was given as a flag stays.
func Rapid() {
	flag.Parse()
	seed := os.Getenv("WAKEFS_SEED")
	if seed == "" {
		seed = "1"
	}
	for name, value := range map[string]string{"seed": seed, "steps": "50", "checks": "70", "nofailfile": "true"} {
		if f := flag.Lookup("rapid." + name); f.Value.String() == f.DefValue {
			if err := f.Value.Set(value); err != nil {
				panic(err)
			}
		}
	}
}
