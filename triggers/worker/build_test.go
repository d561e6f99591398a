package worker_test

import (
	"context"
	"maps"
	"runtime"

	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

func init() {
	worker.BuildForTest = func(name string, files map[string]string) (func(string) (*script.Program, error), error) {
		r, err := build.Run(context.Background(), build.Options{Name: name, Files: files, Architectures: []string{runtime.GOARCH}})
		return func(values string) (*script.Program, error) {
			files := maps.Clone(r.Files)
			if values != "" {
				files[script.ParamsFile(name)] = values
			}
			prog, err := script.Compile(name, files)
			if err != nil {
				return nil, err
			}
			return r.Attach(prog)
		}, err
	}
}
