package api

import (
	"os"
	"regexp"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The compiler checks the types of a route, but not that each declared call has one.
func TestEachDeclaredCallHasAHandler(t *testing.T) {
	source, err := os.ReadFile("../../../../../../fs/node/admin/calls.go")
	if err != nil {
		t.Fatal(err)
	}
	declarations := regexp.MustCompile(`(Method|Stream)\[.*\] += "(.*)"`).FindAllSubmatch(source, -1)
	if len(declarations) == 0 {
		t.Fatal("found no declarations")
	}
	var s Server
	calls := s.calls()
	streams := s.streams()
	for _, declaration := range declarations {
		name := string(declaration[2])
		if name == string(admin.GetHealth) {
			continue // Register serves it while the node starts
		}
		isServed := calls[name] != nil
		if string(declaration[1]) == "Stream" {
			isServed = streams[name] != nil
		}
		if !isServed {
			t.Errorf("the call %q has no handler", name)
		}
	}
}
