package state

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// EachKeptBelow calls fn for every former state of a file that had a path below a directory's.
//
// Deprecated: Use WalkTrash.
func EachKeptBelow(r kv.Reader, path string, fn func(Kept) error) error {
	return WalkTrash(r, path, func(fs.Ino) error { return nil }, fn)
}
