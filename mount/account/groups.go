package account

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// Members returns the names of the users in a group, sorted.
func (d *Directory) Members(gid uint32) (names []string) {
	for _, u := range d.Users {
		if slices.Contains(u.GIDs, gid) {
			names = append(names, u.Name)
		}
	}
	return names
}

// RemoveGroup removes the name of a group that has no members. Files may still have the group's ID,
// which is never chosen again. Errors: KindNotFound; KindInvalid if the group has members.
func (s *Store) RemoveGroup(ctx context.Context, name string) error {
	name = Fold(name)
	return s.update(ctx, func(e *edit) error {
		gid, exists := e.Groups[name]
		if !exists {
			return fs.Errorf("", fs.KindNotFound, "", "there is no group %.70q; see the list of groups", name)
		}
		if members := e.Members(gid); len(members) > 0 {
			return invalid("the group %s has members (%.200s); take them out of the group first",
				name, strings.Join(members, ", "))
		}
		delete(e.Groups, name)
		return nil
	})
}
