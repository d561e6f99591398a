package registry

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// ProblemsNote names the note with a function's problems.
func ProblemsNote(function string) string { return "problems/" + function }

// problemsNote is the value of a ProblemsNote, in JSON. It counts only for the deployment that has
// written it. So a new version cannot be left with a name that it never takes back, a new owner
// learns nothing, and a note that an earlier release has not removed does no harm.
type problemsNote struct {
	Deployed int64             `json:"deployed"` // see fs.Trigger
	Owner    uint32            `json:"owner"`
	Problems []funcapi.Problem `json:"problems"`
}

// Problems returns the problems of a function, oldest first.
func Problems(ctx context.Context, m fs.Meta, t *fs.Trigger) ([]funcapi.Problem, error) {
	stored, err := m.Note(ctx, ProblemsNote(t.Name))
	return decodeProblems(stored, t), err
}

// retiredProblem is the warning that release 0.10.0 stored for a command that had discarded its
// file. Nothing would end it now, since such a call fails instead.
const retiredProblem = "discards-input"

func decodeProblems(stored []byte, t *fs.Trigger) []funcapi.Problem {
	var note problemsNote
	if len(stored) == 0 || json.Unmarshal(stored, &note) != nil { // the next change replaces it
		return nil
	}
	if note.Deployed != t.Deployed || note.Owner != t.Owner.UID {
		return nil
	}
	return slices.DeleteFunc(note.Problems, func(p funcapi.Problem) bool { return p.Name == retiredProblem })
}

// ChangeProblems replaces the problems of a function by what change makes of them, unless t is no
// longer its live deployment. It calls change again if another call has come between.
func ChangeProblems(ctx context.Context, m fs.Meta, t *fs.Trigger, now int64, change func([]funcapi.Problem) []funcapi.Problem) error {
	isSame := func(live fs.Trigger) bool { return live.Name == t.Name && live.Deployed == t.Deployed }
	for {
		old, err := m.Note(ctx, ProblemsNote(t.Name))
		if err != nil {
			return err
		}
		all, err := m.Triggers(ctx)
		if err != nil || !slices.ContainsFunc(all, isSame) {
			return err
		}

		op := &fs.PutNote{Name: ProblemsNote(t.Name), Old: old}
		if list := change(decodeProblems(old, t)); len(list) > 0 {
			if op.Value, err = json.Marshal(problemsNote{t.Deployed, t.Owner.UID, list}); err != nil {
				return err
			}
		}
		_, err = m.Propose(ctx, &fs.Tx{Time: now, Ops: []fs.Op{op}}, fs.Committed)
		if fs.KindOf(err) != fs.KindConflict {
			return err
		}
	}
}
