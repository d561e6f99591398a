package console

import (
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/mount/account"
)

// A groupRow is a group that has a name.
type groupRow struct {
	Name    string
	ID      uint32
	Members []string
}

func (r *request) currentDirectory() (*account.Directory, error) {
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return r.s.o.Users.Current(ctx)
}

// groupRows returns the groups whose names have a text.
func (r *request) groupRows(filter string) (rows []groupRow, err error) {
	d, err := r.currentDirectory()
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(d.Groups)) {
		if strings.Contains(name, filter) {
			rows = append(rows, groupRow{name, d.Groups[name], d.Members(d.Groups[name])})
		}
	}
	return rows, nil
}

// askAboutNewGroups returns a question if a user's form would make groups, since a mistyped name
// does that too. Otherwise it returns nil.
func (r *request) askAboutNewGroups(groups []string, back string) (reply, error) {
	if r.confirmed() {
		return nil, nil
	}
	d, err := r.currentDirectory()
	if err != nil {
		return nil, err
	}

	var unknown []string
	for _, group := range groups {
		name, _, _ := strings.Cut(account.Fold(group), ":")
		_, isNumber := account.ParseID(name)
		if _, exists := d.GroupID(name); !exists && !isNumber && !slices.Contains(unknown, name) {
			unknown = append(unknown, name)
		}
	}
	if unknown == nil {
		return nil, nil
	}

	q := question{Details: unknown, Button: "Make and save", Back: back, Text: []string{
		"No group has these names yet. A space or a comma separates two names.",
	}}
	if known := slices.Sorted(maps.Keys(d.Groups)); len(known) > 0 {
		q.Text = slices.Insert(q.Text, 0, "The groups so far: "+clip(400, strings.Join(known, ", "))+".")
	}
	return r.ask("Make "+count(len(unknown), "new group")+"?", q), nil
}

func removeGroup(r *request) (reply, error) {
	name := r.field("name")
	if !r.confirmed() {
		return r.ask("Remove the group "+name+"?", question{
			Text: []string{"What is shared with the group stays shared with its number. " +
				"A later group of this name gets another number, and none of these shares."},
			Button: "Remove", Danger: true, Back: "/users",
		}), nil
	}
	ctx, cancel := r.s.withMetaTimeout(r.Context())
	defer cancel()
	return done("/users", "Removed the group "+name+".", ""), r.s.o.Users.RemoveGroup(ctx, name)
}
