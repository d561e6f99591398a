package install

import (
	"context"
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// What an apply must know even when files are missing is kept in notes: the label of each function,
// and the owner of each label.

// ownerNote names the note with the UID:GID that a label was last applied with.
func ownerNote(label string) string { return "apply/owner/" + label }

// Label returns the label under which a function was applied, or "".
func (in *Installer) Label(ctx context.Context, t *fs.Trigger) (string, error) {
	if !registry.HasScript(t) {
		label, err := in.Meta.Note(ctx, deploy.LabelNote(t.Name))
		return string(label), err
	}
	o, err := in.Origin(ctx, t, nil)
	if o == nil {
		return "", err
	}
	return o.Label, err
}

// ownerOfLabel returns the owner of a function that is added to a label without one.
func (w *writer) ownerOfLabel(label string) (owner fs.Cred, err error) {
	text, err := w.in.Meta.Note(w.ctx, ownerNote(label))
	if err != nil || len(text) == 0 {
		return w.in.Owner, err
	}
	if _, err := fmt.Sscanf(string(text), "%d:%d", &owner.UID, &owner.GID); err != nil {
		return owner, fmt.Errorf("cannot read the owner of the label %q: %w; pass --owner", label, err)
	}
	return owner, nil
}

// remember records the label and the owner of a request. Only root's are trusted.
func (w *writer) remember(q *funcapi.InstallRequest) error {
	if q.Action == funcapi.Set || w.in.Cred.UID != 0 {
		return nil
	}
	if q.Action == funcapi.Apply && q.Owner != nil {
		if err := w.note(ownerNote(q.Lock.Label), fmt.Sprintf("%d:%d", q.Owner.UID, q.Owner.GID)); err != nil {
			return err
		}
	}
	return w.note(deploy.LabelNote(q.Name), q.Lock.Label)
}

func (w *writer) note(name, value string) error {
	old, err := w.in.Meta.Note(w.ctx, name)
	if err != nil {
		return err
	}
	if string(old) != value {
		w.notes = append(w.notes, &fs.PutNote{Name: name, Value: []byte(value), Old: old})
	}
	return nil
}
