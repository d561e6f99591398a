package worker

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/engine"
	"github.com/wakefs/wakefs/triggers/worker/internal/guest"
)

// link prepares an encoded script to run, and returns its handler.
func (w *worker) link(image []byte, batch bool) (guest.Handler, error) {
	file, err := object.Decode(image)
	if err != nil {
		return nil, err
	}
	script, err := engine.Start(file, w.Output)
	if err != nil {
		return nil, err
	}
	w.Panicked = script.Panicked

	if f, ok := script.Entry.(func(*wake.Context, []wake.Event) error); ok && batch {
		return func(c *wake.Context, events []wake.Event) error {
			return script.Run(func() error { return f(c, events) })
		}, nil
	}
	f, ok := script.Entry.(func(*wake.Context, wake.Event) error)
	if !ok {
		return nil, errors.New("the script has no handler")
	}
	return func(c *wake.Context, events []wake.Event) error {
		return script.Run(func() error { return f(c, events[0]) })
	}, nil
}
