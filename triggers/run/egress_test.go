package run

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

func TestConnectionsAreRedacted(t *testing.T) {
	var e funcapi.Entry
	noteTCP(&e, []egress.Connection{{Address: "swordfish:25", Error: "add swordfish:25"}}, egress.Redactor{"swordfish"})
	if got := e.Network(); !slices.Equal(got, []string{"tcp: ***:25: add ***:25"}) {
		t.Errorf("the log has %q", got)
	}
}
