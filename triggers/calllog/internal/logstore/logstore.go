// Package logstore keeps lines in files of their own for each function, within a size for all.
//
// A function has series of lines. Each series has a current file and the one before it. When the
// folder is too large, the largest files are deleted, so a quiet function keeps its lines whatever
// the others write. Nothing is synced.
package logstore

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	iofs "io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

const (
	// maxOpen is how many files stay open for appending.
	maxOpen = 64
	// rotated ends the name of the file before the current one.
	rotated = ".1"
)

// A Store is a folder of such files. It is safe for concurrent use.
type Store struct {
	dir               string
	maxFile, maxTotal int64 // bytes

	mu        sync.Mutex
	open      map[string]*file // by path
	unchecked int64            // bytes written since the size of the folder was checked
}

type file struct {
	*os.File
	size int64
}

// New returns a Store in dir, which the first Append creates. A file is rotated at maxFile bytes,
// and the folder exceeds maxTotal by no more than that.
func New(dir string, maxFile, maxTotal int64) *Store {
	return &Store{dir: filepath.Clean(dir), maxFile: maxFile, maxTotal: maxTotal, open: map[string]*file{}, unchecked: maxFile}
}

// path returns the current file of a series. A function's name may be too long for a file's.
func (s *Store) path(function, series string) string {
	sum := sha256.Sum256([]byte(function))
	return s.dir + "/" + hex.EncodeToString(sum[:12]) + "." + series
}

// Append appends a line, which must end with a newline.
func (s *Store) Append(function, series string, line []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	name := s.path(function, series)
	f, err := s.openLocked(name)
	if err == nil && f.size > 0 && f.size+int64(len(line)) > s.maxFile {
		f, err = s.rotateLocked(name)
	}
	if err != nil {
		return err
	}

	if _, err := f.Write(line); err != nil {
		return errors.Join(err, f.Truncate(f.size)) // a part of it would spoil the next line
	}
	f.size += int64(len(line))
	s.unchecked += int64(len(line))
	if s.unchecked < s.maxFile {
		return nil
	}
	s.unchecked = 0
	return s.evictLocked()
}

func (s *Store) openLocked(name string) (*file, error) {
	if f := s.open[name]; f != nil {
		return f, nil
	}
	if len(s.open) == maxOpen {
		if err := s.closeLocked(); err != nil {
			return nil, err
		}
	}

	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	s.open[name] = &file{f, info.Size()}
	return s.open[name], nil
}

func (s *Store) rotateLocked(name string) (*file, error) {
	if err := errors.Join(s.closeLocked(), os.Rename(name, name+rotated)); err != nil {
		return nil, err
	}
	return s.openLocked(name)
}

// evictLocked deletes files until the folder fits: the rotated ones first, and the largest first.
func (s *Store) evictLocked() error {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	var files []iofs.FileInfo
	var total int64
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		files = append(files, info)
		total += info.Size()
	}

	rank := func(f iofs.FileInfo) int64 {
		if strings.HasSuffix(f.Name(), rotated) {
			return s.maxTotal + f.Size()
		}
		return f.Size()
	}
	slices.SortFunc(files, func(a, b iofs.FileInfo) int { return cmp.Compare(rank(b), rank(a)) })
	for i := 0; total > s.maxTotal; i++ {
		if err := errors.Join(s.closeLocked(), os.Remove(filepath.Join(s.dir, files[i].Name()))); err != nil {
			return err
		}
		total -= files[i].Size()
	}
	return nil
}

// Backward is like the function Backward, for the files of a series.
func (s *Store) Backward(function, series string, fn func(line []byte) (more bool)) error {
	files, err := s.openSeries(s.path(function, series))
	for _, f := range files {
		defer f.Close()
	}
	if err != nil {
		return err
	}

	for _, f := range files {
		if more, err := backward(f, fn); !more {
			return err
		}
	}
	return nil
}

// openSeries opens the files of a series for reading, newest first, with no rotation in between.
func (s *Store) openSeries(current string) (files []*os.File, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, name := range []string{current, current + rotated} {
		f, err := os.Open(name)
		if err == nil {
			files = append(files, f)
		} else if !errors.Is(err, iofs.ErrNotExist) {
			return files, err
		}
	}
	return files, nil
}

// Close closes the open files.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeLocked()
}

func (s *Store) closeLocked() (err error) {
	for _, f := range s.open {
		err = errors.Join(err, f.Close())
	}
	clear(s.open)
	return err
}
