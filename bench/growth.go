package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// growthName is the step that measures the cost of one file among many.
const growthName = "growth"

// The files are copies of a tree, rather than one huge directory.
const (
	growthDirs  = 10 // in each copy
	growthFiles = 1000
	growthTree  = growthDirs * growthFiles
)

// growthTree makes the tree on the local disk, and returns its path.
func (b *bench) growthTree() (string, error) {
	tree := filepath.Join(b.local, "grown")
	for i := range growthTree {
		dir := filepath.Join(tree, fmt.Sprint(i/growthFiles))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return "", err
		}
		if err := os.WriteFile(fileName(dir, i%growthFiles), fmt.Appendln(nil, "file", i), 0o644); err != nil {
			return "", err
		}
	}
	return tree, nil
}

// growthCopies returns how many copies of the tree count as many files.
func (b *bench) growthCopies() int { return max(cmp.Or(b.config.files, b.sizes.many)/growthTree, 1) }

// growth compares a few thousand files with many, with cold caches.
func (b *bench) growth(ctx context.Context) error {
	tree, err := b.growthTree()
	if err != nil {
		return err
	}
	defer os.RemoveAll(tree)
	if err := os.Mkdir(filepath.Join(b.node.mount, growthName), 0o755); err != nil {
		return err
	}
	copies := b.growthCopies()
	for i := range copies {
		if err := b.copyIn(ctx, tree, fmt.Sprint(growthName, "/", i)); err != nil {
			return err
		}
		if i%10 == 9 {
			b.say.say("%s: %s files", growthName, thousands(int64(i+1)*growthTree))
		}
		if i == 0 || i == copies-1 {
			if err := b.lookAmong(ctx, i+1); err != nil {
				return err
			}
		}
	}
	text := thousands(int64(copies)*growthTree) + " files"
	if b.node.kept {
		if err := b.pauses(ctx, b.node, text); err != nil {
			return err
		}
	}
	took, err := b.node.restart(ctx)
	if err != nil {
		return err
	}
	b.put(sample{metric{"restart to ready with " + text, seconds, goal{atMost, 5}}, took})
	return nil
}

// lookAmong stats, reads and lists random files among a number of copies.
func (b *bench) lookAmong(ctx context.Context, copies int) error {
	coldCaches()
	dir := func() string {
		return filepath.Join(b.node.mount, growthName, fmt.Sprint(rand.IntN(copies)), fmt.Sprint(rand.IntN(growthDirs)))
	}
	file := func() string { return fileName(dir(), rand.IntN(growthFiles)) }
	for _, look := range []struct {
		what string
		n    int
		at   func() error
	}{
		{"stat of a file", b.sizes.looks, func() error { _, err := os.Lstat(file()); return err }},
		{"reading a small file", b.sizes.looks, func() error { _, err := os.ReadFile(file()); return err }},
		{"listing a directory of 1,000", b.sizes.looks / 50, func() error { _, err := os.ReadDir(dir()); return err }},
	} {
		took, err := timed(func() error { return parallel(ctx, 1, look.n, func(int) error { return look.at() }) })
		if err != nil {
			return err
		}
		b.put(sample{
			metric{fmt.Sprintf("%s among %s, cold", look.what, thousands(int64(copies)*growthTree)), perSecond, goal{}},
			rate(look.n, took),
		})
	}
	return nil
}
