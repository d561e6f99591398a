package chunks

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// A system call on a hung disk cannot be interrupted. So a server makes its calls in goroutines of
// their own, which it abandons when it fails. An abandoned Put or Get would go on using the
// caller's buffer, so these two need a copy of the data, and are made in that way only on request.

type abandonableKey struct{}

// Abandonable returns a context under which Put and Get of a Server return when it fails, even if
// its disk hangs. That costs a copy of the data. It is for tasks that also serve other disks.
func Abandonable(ctx context.Context) context.Context {
	return context.WithValue(ctx, abandonableKey{}, true)
}

func isAbandonable(ctx context.Context) bool { return ctx.Value(abandonableKey{}) != nil }

// Do calls f, which uses the server's disk directly. If the server fails or is closed first, Do
// returns KindUnavailable, and f may still be running.
func (s *Server) Do(f func() error) error {
	s.begin()
	err := s.await(f)
	s.load.end(s.opts.Now(), nil) // the error may have nothing to do with the disk
	return err
}

// await is Do within a call.
func (s *Server) await(f func() error) error {
	_, err := awaitResult(s, func() (struct{}, error) { return struct{}{}, f() })
	return err
}

// awaitResult is await for a function with a result.
func awaitResult[T any](s *Server, f func() (T, error)) (T, error) {
	var result, none T
	store := s.store()
	if err := store.Failed(); err != nil {
		return none, err
	}
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = f()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-store.Broken():
		return none, store.Failed()
	case <-s.closing:
		return none, fs.Errorf("chunk server", fs.KindUnavailable, "", "the server is closed")
	}
}
