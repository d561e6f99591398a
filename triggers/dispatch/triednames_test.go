package dispatch

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

func TestNamesakesAreToldApart(t *testing.T) {
	nodes := []sched.TriedNode{{ID: "a", Name: "vm"}, {ID: "b", Name: "vm (127.0.0.1:7400)"}, {ID: "c", Name: "nas"}}
	if got := nameNodes(nodes); got != "vm (a), vm (127.0.0.1:7400), nas" {
		t.Error(got)
	}
}
