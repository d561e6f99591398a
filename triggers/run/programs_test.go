package run

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
)

// Replaced versions are evicted, a version in use stays, and errors are not cached.
func TestProgramCacheEviction(t *testing.T) {
	var p programs
	now := time.Unix(0, 0)
	made := 0
	get := func(name, v string) *script.Program {
		t.Helper()
		prog, err := p.get(version{name, v}, now, func() (*script.Program, error) { made++; return &script.Program{}, nil })
		if err != nil {
			t.Fatal(err)
		}
		return prog
	}
	steady := get("steady", "1")
	for i := range 1000 {
		now = now.Add(30 * time.Second)
		get("edited", fmt.Sprint(i))
		if get("steady", "1") != steady {
			t.Fatal("a version in use was compiled again")
		}
	}
	if len(p.by) > 5 || made != 1001 {
		t.Errorf("after 1000 versions %d programs are cached, and %d were compiled", len(p.by), made)
	}
	failed := errors.New("the metadata is unreachable")
	if _, err := p.get(version{"other", "1"}, now,
		func() (*script.Program, error) { return nil, failed }); !errors.Is(err, failed) {
		t.Error(err)
	}
	get("other", "1")
}
