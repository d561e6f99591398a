package worker

import "github.com/wakefs/wakefs/triggers/script"

// BuildForTest builds a compiled function, and returns a func that prepares it with the given
// values. Package worker_test sets it, because package build imports this one.
var BuildForTest func(name string, files map[string]string) (func(values string) (*script.Program, error), error)
