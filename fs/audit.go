package fs

import (
	"context"
	"log/slog"
	"time"
)

// CallerKey is the key under which the context of a request has a string that names its sender.
type CallerKey struct{}

// Audit logs an administrative change with the sender of its request, whatever the log's level.
// args are as for slog, and must hold no secret.
func Audit(ctx context.Context, log *slog.Logger, action string, args ...any) {
	who, ok := ctx.Value(CallerKey{}).(string)
	if !ok {
		who = "this node"
	}

	record := slog.NewRecord(time.Now(), slog.LevelInfo, "administrative change", 0)
	record.Add("who", who, "action", action)
	record.Add(args...)
	_ = log.Handler().Handle(ctx, record) // as a Logger does
}
