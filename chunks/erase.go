package chunks

import "context"

// Erase removes the bytes of all deleted shards from the disk's files.
func (s *Server) Erase(ctx context.Context) error {
	return s.Do(func() error { return s.store().Erase(ctx) })
}
