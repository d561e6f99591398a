package trust

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// TestEarlierReleaseCannotJoinNewFormat also checks that the token stays usable for this release.
func TestEarlierReleaseCannotJoinNewFormat(t *testing.T) {
	if knownFormat != meta.NewestFormat {
		t.Errorf("a joining node names format %d, but knows %d", knownFormat, meta.NewestFormat)
	}
	n := startNode(t, t.TempDir())
	token, _, err := n.Token(t.Context(), fs.NodeMember, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := parse(token)
	if err != nil {
		t.Fatal(err)
	}
	_, err = parsed.redeem(t.Context(), n.addr, Request{Name: "old", History: true})
	if fs.KindOf(err) != fs.KindUnsupported {
		t.Errorf("the request of release 0.3.0: %v", err)
	}
	if _, err := JoinNode(t.Context(), disk.NewMem(), n.addr, token, "new", func() error { return nil }); err != nil {
		t.Error(err)
	}
}

func TestEarlierMountIsNotAdmitted(t *testing.T) {
	n := startNode(t, t.TempDir())
	token, _, err := n.Token(t.Context(), fs.MountMember, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := parse(token)
	if err != nil {
		t.Fatal(err)
	}
	_, err = parsed.redeem(t.Context(), n.addr, Request{Name: "old", Key: []byte("a key")})
	if fs.KindOf(err) != fs.KindUnsupported || !strings.Contains(err.Error(), "upgrade the mount") {
		t.Errorf("the request of release 0.5.0: %v", err)
	}
	if _, err := Join(t.Context(), t.TempDir(), n.addr, token, "new"); err != nil {
		t.Error(err)
	}
}
