package trust

import (
	"context"
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// An earlier release drops the folder when it rewrites a record. The machine must not become an
// ordinary mount by that.
func TestFolderTokenNeverBecomesOrdinary(t *testing.T) {
	n := startNode(t, t.TempDir())
	text, token, err := n.TokenForFolder(t.Context(), time.Hour, Terms{Reusable: true, Folder: "/lab"}, 2, fs.Cred{UID: 7})
	if err != nil {
		t.Fatal(err)
	}
	id, err := Join(t.Context(), t.TempDir(), n.addr, text, "box")
	if err != nil {
		t.Fatal(err)
	}
	if uid, confined := id.User(); uid != 7 || !confined || use(t, id.Dial, n.addr) != nil {
		t.Fatalf("the machine is user %d, confined: %v, or is refused", uid, confined)
	}

	members := *n.list.byID.Load()
	if _, known := members[id.subject().CommonName]; known || len(members[token.ID].Secret) == sha256.Size {
		t.Error("an earlier release would know the certificate, or some secret of the token")
	}
	for _, m := range members {
		m.Folder = 0
		if err := n.put(t.Context(), &m); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Join(t.Context(), t.TempDir(), n.addr, text, "next"); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("the token without its folder: %v", err)
	}
	if err := use(t, id.Dial, n.addr); fs.KindOf(err) != fs.KindPermission {
		t.Errorf("the certificate without its folder: %v", err)
	}
}

func TestTokenOfASuspendedUser(t *testing.T) {
	n := startNode(t, t.TempDir())
	var suspended map[uint32]Account
	n.FollowAccounts(func(context.Context) (map[uint32]Account, error) { return suspended, nil })
	text, _, err := n.TokenForFolder(t.Context(), time.Hour, Terms{Reusable: true, Folder: "/lab"}, 2, fs.Cred{UID: 7})
	if err != nil {
		t.Fatal(err)
	}
	id, err := Join(t.Context(), t.TempDir(), n.addr, text, "box")
	if err != nil {
		t.Fatal(err)
	}

	for _, uid := range []uint32{7, 8} {
		n.list.refreshMu.Lock()
		suspended = map[uint32]Account{uid: {Suspended: true}}
		n.list.refreshMu.Unlock()
		_, joined := Join(t.Context(), t.TempDir(), n.addr, text, "next") // it refreshes the list
		for _, err := range []error{joined, use(t, id.Dial, n.addr)} {
			if refused := err != nil; refused != (uid == 7) || refused && !strings.Contains(err.Error(), "suspended") {
				t.Errorf("while user %d is suspended: %v", uid, err)
			}
		}
	}
}
