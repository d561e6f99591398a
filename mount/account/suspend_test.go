package account_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

// rewrite reads a value into what an earlier release knows of it, and writes that back.
func rewrite(t *testing.T, value, earlier any) {
	t.Helper()
	for _, step := range [][2]any{{value, earlier}, {earlier, value}} {
		b, err := json.Marshal(step[0])
		if err == nil {
			err = json.Unmarshal(b, step[1])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestEarlierReleaseFindsNoSuspendedUser(t *testing.T) {
	type earlierUser struct {
		Name string `json:"name"`
	}
	users := []*account.User{{Name: "ada", Suspended: true}, {Name: "ada+b"}, {Name: "adam"}}
	var earlier []earlierUser
	rewrite(t, &users, &earlier)

	if stored := earlier[0].Name; stored == account.Fold(stored) {
		t.Errorf("a login as %q finds her", stored)
	}
	if !slices.IsSortedFunc(earlier, func(a, b earlierUser) int { return strings.Compare(a.Name, b.Name) }) {
		t.Errorf("a binary search fails in %q", earlier)
	}
	if users[0].Name != "ada" || !users[0].Suspended || users[1].Suspended {
		t.Errorf("the users return as %+v and %+v", users[0], users[1])
	}
}

func TestEarlierReleaseKeepsItsSuspendedKey(t *testing.T) {
	var keys accesskey.Keys
	if err := json.Unmarshal([]byte(`[{"access_key": "hers suspended X"}, {"access_key": "other"}]`), &keys); err != nil {
		t.Fatal(err)
	}
	var first, second []struct {
		ID string `json:"access_key"`
	}
	rewrite(t, &keys, &first)
	rewrite(t, &keys, &second)

	if first[0].ID == second[0].ID || first[1].ID != "other" {
		t.Errorf("the IDs are stored as %q, and then as %q", first, second)
	}
	if keys[0].ID != "hers" || keys[0].Suspended {
		t.Errorf("the keys return as %+v", keys)
	}
}
