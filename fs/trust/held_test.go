package trust

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

func TestPreviousReleaseJoinsOnlyWhileNothingIsHeld(t *testing.T) {
	n := startNode(t, t.TempDir())
	follow := func(holds Holds) {
		n.FollowHolds(func(context.Context, []fs.Member) (Holds, error) { return holds, nil })
	}
	newToken := func() string {
		token, _, err := n.Token(t.Context(), fs.NodeMember, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return token
	}
	follow(Holds{Any: true})
	if _, err := JoinNode(t.Context(), disk.NewMem(), n.addr, newToken(), "new", func() error { return nil }); err != nil {
		t.Error(err)
	}

	parsed, err := parse(newToken())
	if err != nil {
		t.Fatal(err)
	}
	previous := Request{Name: "old", History: true, Format: knownFormat}
	if _, err := parsed.redeem(t.Context(), n.addr, previous); err == nil || !strings.Contains(err.Error(), "wakefs resume") {
		t.Errorf("while credentials are held: %v", err)
	}
	follow(Holds{})
	if _, err := parsed.redeem(t.Context(), n.addr, previous); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}
