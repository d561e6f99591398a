package sessions

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// hashTime is what a password costs on a small board.
const hashTime = 300 * time.Millisecond

func TestGate(t *testing.T) {
	const period = 10 * time.Minute
	for name, c := range map[string]struct {
		addresses, connections int // of the guessers
		user                   string
		maxGuesses             int
		maxWait                time.Duration // of the user
	}{
		"a guesser at the user's address": {1, 1, "0", 80, 20 * time.Second},
		"a flood from one address":        {1, 50, "user", 80, 2 * time.Second},
		"a flood from many":               {100, 3, "user", int(period/hashTime/4) + 1, 80 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var gate Gate
				var guesses, running atomic.Int64
				guess := func() bool {
					if running.Add(1) > 1 {
						t.Error("two hashes run at once")
					}
					defer running.Add(-1)
					guesses.Add(1)
					time.Sleep(hashTime)
					return false
				}
				ctx, cancel := context.WithTimeout(t.Context(), period)
				defer cancel()
				var guessers sync.WaitGroup
				for i := range c.addresses * c.connections {
					guessers.Go(func() {
						for fs.Sleep(ctx, 5*time.Second) == nil {
							if ok, _ := gate.Try(ctx, fmt.Sprint(i%c.addresses), guess); ok {
								t.Error("a wrong guess is accepted")
							}
						}
					})
				}
				time.Sleep(period / 2)
				begun := time.Now()
				ok, err := gate.Try(ctx, c.user, func() bool { return true })
				if waited := time.Since(begun); !ok || err != nil || waited > c.maxWait {
					t.Errorf("the user gets %v, %v after %v", ok, err, waited)
				}
				guessers.Wait()
				if n := int(guesses.Load()); n > c.maxGuesses {
					t.Errorf("%d guesses in %v", n, period)
				}
			})
		})
	}
}

func TestGateRefusesAndForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate Gate
		var attempts sync.WaitGroup
		var refused atomic.Int64
		wrong := func() bool {
			time.Sleep(hashTime)
			return false
		}
		for i := range 10 * maxWaiting {
			attempts.Go(func() {
				if _, err := gate.Try(t.Context(), fmt.Sprint(i), wrong); errors.Is(err, ErrBusy) {
					refused.Add(1)
				}
			})
		}
		attempts.Wait()
		time.Sleep(forgetAfter + time.Second)
		_, err := gate.Try(t.Context(), "later", wrong)
		if err != nil || refused.Load() != 9*maxWaiting || len(gate.callers) != 1 {
			t.Errorf("%v; %d refused, and %d callers remembered", err, refused.Load(), len(gate.callers))
		}
	})
}
