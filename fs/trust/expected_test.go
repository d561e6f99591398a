package trust

import (
	"errors"
	"testing"
)

// TestExpected checks that a node notices the nodes of another file system, and only those.
func TestExpected(t *testing.T) {
	empty, peer := startNode(t, t.TempDir()), startNode(t, t.TempDir())
	if err := errors.Join(empty.IssueCertificate("new"), peer.IssueCertificate("old")); err != nil {
		t.Fatal(err)
	}
	c, err := empty.Identity().Dial(t.Context(), empty.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	SystemAt(t.Context(), empty.addr)
	if e := empty.Expected(); e != nil {
		t.Errorf("after its own connection and a probe: %+v", e)
	}
	if _, err := peer.Identity().Dial(t.Context(), empty.addr); err == nil {
		t.Fatal("a node of another file system has connected")
	}
	if e := empty.Expected(); e == nil || e.System != "old" {
		t.Errorf("after a node of another file system: %+v", e)
	}
}
