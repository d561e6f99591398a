package s3

import "context"

// Sweep does now what Run does every hour.
func (s *Server) Sweep(ctx context.Context) error { return s.objects.Sweep(ctx) }

// LimitReceipts sets how many receipts of completed uploads a Sweep leaves.
func (s *Server) LimitReceipts(n int) { s.objects.MaxReceipts = n }
