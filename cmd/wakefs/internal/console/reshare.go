package console

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs/acl"
)

// A resharing says how the sharing of a selection would follow its move, by the folder that an item
// comes from.
type resharing map[string]userfs.Resharing

func (r *request) resharingFor(s selection, to string) (resharing, error) {
	plan := resharing{}
	for _, p := range s.paths {
		if _, known := plan[path.Dir(p)]; known {
			continue
		}
		change, err := r.user.files.Resharing(r.Context(), path.Dir(p), to)
		if err != nil {
			return nil, err
		}
		if holdsScripts(to) { // whoever may change a script can act as its owner
			change.Gain = nil
		}
		plan[path.Dir(p)] = change
	}
	return plan, nil
}

// describe says with whom the selection would be shared, or returns "" if nothing changes.
func (plan resharing) describe(u *user) string {
	var all userfs.Resharing
	for _, change := range plan {
		all.Gain = append(all.Gain, change.Gain...)
		all.Lose = append(all.Lose, change.Lose...)
	}
	var parts []string
	if len(all.Gain) > 0 {
		parts = append(parts, "share it with "+u.entryNames(all.Gain))
	}
	if len(all.Lose) > 0 {
		parts = append(parts, "stop sharing it with "+u.entryNames(all.Lose))
	}
	return strings.Join(parts, ", and ")
}

func (u *user) entryNames(entries []acl.Entry) string {
	var list []string
	for _, e := range entries {
		list = append(list, u.entryName(e))
	}
	slices.Sort(list)
	return clip(400, strings.Join(slices.Compact(list), ", "))
}

// reshare makes the sharing of a selection that has moved follow it. left is from Move.
func (r *request) reshare(s selection, to string, left []userfs.Entry) (outcome userfs.Reshared, err error) {
	for _, e := range left {
		hasTaken, err := r.user.files.TakeOver(r.Context(), e)
		if err != nil {
			return outcome, err
		}
		outcome.TookOver = outcome.TookOver || hasTaken
	}

	plan, err := r.resharingFor(s, to)
	if err != nil {
		return outcome, err
	}
	for _, p := range s.paths {
		change := plan[path.Dir(p)]
		if change.IsZero() {
			continue
		}
		if err := r.user.files.Reshare(r.Context(), path.Join(to, path.Base(p)), change, &outcome); err != nil {
			return outcome, err
		}
	}
	return outcome, nil
}
