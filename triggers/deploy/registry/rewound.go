package registry

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// A function that a restore has disabled needs a person, unlike one that a person has disabled. A
// note tells them apart, until the function is enabled or disabled again.

func rewoundNote(function string) string { return "rewound/" + function }

// IsRewound reports whether a restore or recovery has disabled a function.
func IsRewound(ctx context.Context, m fs.Meta, t *fs.Trigger) (bool, error) {
	if !t.Disabled {
		return false, nil
	}
	note, err := m.Note(ctx, rewoundNote(t.Name))
	return len(note) > 0, err
}

// Switch returns the operations that disable or enable a function. isRewound says that a restore
// or recovery disables it.
func Switch(ctx context.Context, m fs.Meta, t *fs.Trigger, disabled, isRewound bool) ([]fs.Op, error) {
	ops := []fs.Op{&fs.SetTrigger{Name: t.Name, Source: t.Source, Disabled: disabled, Refused: t.Refused}}
	old, err := m.Note(ctx, rewoundNote(t.Name))
	note := &fs.PutNote{Name: rewoundNote(t.Name), Old: old}
	if isRewound {
		note.Value = []byte{1}
	}
	if isRewound || len(old) > 0 {
		ops = append(ops, note)
	}
	return ops, err
}
