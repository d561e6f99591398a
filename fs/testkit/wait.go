package testkit

import (
	"errors"
	"testing"
	"time"
)

// Patience is the timeout for something that must happen, however busy the machine is.
const Patience = 3 * time.Minute

// maxPause limits the time between two checks.
const maxPause = 250 * time.Millisecond

// Eventually waits until check has no error. A slow check, such as one that starts a process, is
// repeated seldom enough to leave the CPU to what it waits for.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(Patience)
	for pause := time.Millisecond; ; pause = min(2*pause, 20*time.Millisecond) {
		began := time.Now()
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within %v: %v", what, Patience, err)
		}
		time.Sleep(min(max(pause, 8*time.Since(began)), maxPause))
	}
}

var errNotYet = errors.New("it is not so")

// Until waits until a condition holds.
func Until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	Eventually(t, what, func() error {
		if holds() {
			return nil
		}
		return errNotYet
	})
}
