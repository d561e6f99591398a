package console

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestPageWithoutQuorumWaitsOnce has the steps of a user's overview: the login waits for the
// metadata in vain, and then the page needs the status.
func TestPageWithoutQuorumWaitsOnce(t *testing.T) {
	const leaderWait = 4 * time.Second // of a status call
	for _, otherPageAsked := range []time.Duration{0, time.Second, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := new(Server)
			s.acted.Store(new(time.Time))
			s.status.heldToEnd = lacksLeader
			s.status.fetch = func(context.Context) (admin.Status, error) {
				time.Sleep(leaderWait)
				return admin.Status{Nodes: []admin.Node{{Unresponsive: true}}}, nil
			}
			s.status.begin(time.Now())
			time.Sleep(otherPageAsked)

			begun := time.Now()
			ctx, cancel := s.withMetaTimeout(t.Context())
			defer cancel()
			<-ctx.Done()
			_, err := s.status.get(t.Context(), s.freshSince())
			if took := time.Since(begun); err != nil || took > doubtAfter+leaderWait {
				t.Errorf("the page took %v: %v", took, err)
			}
		})
	}
}
