package worker

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/script/object"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/engine"
)

// link prepares the script in w.object to run.
func (w *worker) link(batch bool) error {
	file, err := object.Decode(w.object)
	if err != nil {
		return err
	}
	if w.script, err = engine.Start(file, outputWriter{w.host}); err != nil {
		return err
	}
	if f, ok := w.script.Entry.(func(*wake.Context, []wake.Event) error); ok && batch {
		w.handler = func(c *wake.Context, events []wake.Event) error {
			return w.script.Run(func() error { return f(c, events) })
		}
		return nil
	}
	f, ok := w.script.Entry.(func(*wake.Context, wake.Event) error)
	if !ok {
		return errors.New("the script has no handler")
	}
	w.handler = func(c *wake.Context, events []wake.Event) error {
		return w.script.Run(func() error { return f(c, events[0]) })
	}
	return nil
}
