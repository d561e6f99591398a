package dispatch

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestOwnerBudget(t *testing.T) {
	d := &Dispatcher{o: Options{OwnerBudget: fs.Budget{Memory: 10, Wall: 10}}}
	own := fs.Budget{CPU: 20, Wall: 5, Memory: 20}
	if got, capped := d.Budget(&fs.Trigger{Budget: own}); got != own || capped != nil {
		t.Errorf("root gets %+v; capped: %v", got, capped)
	}
	got, capped := d.Budget(&fs.Trigger{Budget: own, Owner: fs.Cred{UID: ada}})
	if got != (fs.Budget{CPU: 20, Wall: 5, Memory: 10}) || !slices.Equal(capped, []string{"memory"}) {
		t.Errorf("a user gets %+v; capped: %v", got, capped)
	}
}
