package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// applyName is the step that compares `wakefs function apply` of few functions and of many.
const applyName = "apply"

// applyFactor is how many times more functions the large folder has.
const applyFactor = 10

var (
	applyFew       = metric{"apply of few new functions, for each", milliseconds, goal{}}
	applyMany      = metric{"apply of ten times as many, for each", milliseconds, goal{}}
	applyRatio     = metric{"the cost of one among many to that among few", count, goal{atMost, 1}}
	applyUnchanged = metric{"apply of many unchanged functions, for each", milliseconds, goal{}}
)

func (b *bench) apply(ctx context.Context) error {
	for range b.config.rounds {
		few, _, err := b.applyOnce(ctx, b.sizes.deploys)
		if err != nil {
			return err
		}
		many, unchanged, err := b.applyOnce(ctx, applyFactor*b.sizes.deploys)
		if err != nil {
			return err
		}
		b.put(sample{applyFew, few}, sample{applyMany, many}, sample{applyRatio, many / few}, sample{applyUnchanged, unchanged})
	}
	return nil
}

// applyOnce applies n new functions, applies them again, and removes them. It returns the time of
// both for each function, in ms.
func (b *bench) applyOnce(ctx context.Context, n int) (first, again float64, err error) {
	dir, err := os.MkdirTemp(b.local, applyName)
	if err != nil {
		return 0, 0, err
	}
	defer os.RemoveAll(dir)
	apply := func() error {
		return program(ctx, b.node.binary, "--data", b.node.data, "function", "apply", dir, "--label", applyName,
			"--prune", "--force", "--yes")
	}
	for i := range n {
		name := fmt.Sprint("applied", i)
		// With the folder in it, the version is one that no worker has loaded.
		script := handlerScript(name, fmt.Sprintf("\tc.Log(%q)\n\treturn nil", dir), "")
		if err := os.WriteFile(filepath.Join(dir, name+".go"), []byte(script), 0o644); err != nil {
			return 0, 0, err
		}
	}
	if first, err = timed(apply); err != nil {
		return 0, 0, err
	}
	again, err = timed(apply)
	err = errors.Join(err, os.RemoveAll(dir), os.Mkdir(dir, 0o755))
	return first * 1000 / float64(n), again * 1000 / float64(n), errors.Join(err, apply())
}
