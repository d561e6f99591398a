package trust

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// This file keeps the names of earlier releases compiling.

// Deprecated: Use IssueCertificate.
func (a *Authority) Show(system fs.SystemID) error { return a.IssueCertificate(system) }

// Deprecated: Use Fenced.
func (a *Authority) Past() <-chan string { return a.Fenced() }

// Deprecated: Use Refresh.
func (a *Authority) Learn(ctx context.Context) error { return a.Refresh(ctx) }

// Deprecated: Use NewGeneration.
func Renew(dir disk.FS) error { return NewGeneration(dir) }

// Deprecated: Use FindRunning.
func Runs(ctx context.Context, system fs.SystemID, addrs []string) string {
	return FindRunning(ctx, system, addrs)
}

// Deprecated: Use NodeAt.
func (id *Identity) Met(addr string) string { return id.NodeAt(addr) }
