package trust

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

func (n *testNode) reusableToken(t *testing.T, life time.Duration) (text, id string) {
	t.Helper()
	text, m, err := n.TokenWith(t.Context(), fs.MountMember, life, Terms{Reusable: true, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	return text, m.ID
}

func TestReusableTokenExpires(t *testing.T) {
	n := startNode(t, t.TempDir())
	brief, _ := n.reusableToken(t, time.Hour)
	lasting, _ := n.reusableToken(t, 0)
	id, err := Join(t.Context(), t.TempDir(), n.addr, brief, "early")
	if err != nil {
		t.Fatal(err)
	}
	n.at.Add(int64(2 * expiredRetention / time.Second))
	n.token(t) // removes expired tokens
	if _, err := Join(t.Context(), t.TempDir(), n.addr, brief, "late"); err == nil || !strings.Contains(err.Error(), "expired") {
		t.Errorf("an expired token: %v", err)
	}
	if _, err := Join(t.Context(), t.TempDir(), n.addr, lasting, "late"); err != nil {
		t.Errorf("a token without expiry: %v", err)
	}
	if err := use(t, id.Dial, n.addr); err != nil || !id.ReadOnly() {
		t.Errorf("a machine of the expired token: %v, read-only: %v", err, id.ReadOnly())
	}
}

// interleaved runs the function in before, if there is one, ahead of the next Tx.
type interleaved struct {
	fs.Meta
	before chan func()
}

func (m interleaved) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	select {
	case f := <-m.before:
		f()
	default:
	}
	return m.Meta.Propose(ctx, tx, wait)
}

func TestNoMachineOutlivesItsToken(t *testing.T) {
	n := startNode(t, t.TempDir())
	before := make(chan func(), 1)
	if err := n.Use(t.Context(), interleaved{n.registry(), before}); err != nil {
		t.Fatal(err)
	}
	join := func(token string, want fs.Kind) {
		if _, err := Join(t.Context(), t.TempDir(), n.addr, token, "box"); fs.KindOf(err) != want {
			t.Errorf("joining: %v, want %v", err, want)
		}
	}
	revoke := func(id string) {
		if err := n.Revoke(t.Context(), id); err != nil {
			t.Error(err)
		}
	}
	const ok = fs.KindLast

	first, firstID := n.reusableToken(t, 0)
	before <- func() { join(first, ok) }
	join(first, ok)
	before <- func() { join(first, ok) }
	revoke(firstID)

	second, secondID := n.reusableToken(t, 0)
	before <- func() { revoke(secondID) }
	join(second, fs.KindPermission)
	if left := n.members(t); len(left) > 0 {
		t.Errorf("still admitted: %+v", left)
	}
}

func TestReusableTokenAtTheLimit(t *testing.T) {
	n := startNode(t, t.TempDir())
	token, id := n.reusableToken(t, 0)
	tx := &fs.Tx{Time: 1}
	for i := range maxMembers - 1 {
		tx.Ops = append(tx.Ops, nextEpoch(fs.Member{ID: fmt.Sprintf("m%07d", i), Created: 1, Joined: 1, Token: id}))
	}
	if _, err := n.registry().Propose(t.Context(), tx, fs.Committed); err != nil {
		t.Fatal(err)
	}
	if _, err := Join(t.Context(), t.TempDir(), n.addr, token, "box"); fs.KindOf(err) != fs.KindTooBig {
		t.Errorf("one machine too many: %v", err)
	}
	if err := n.Revoke(t.Context(), id); err != nil || len(n.members(t)) > 0 {
		t.Errorf("%d members are left: %v", len(n.members(t)), err)
	}
}
