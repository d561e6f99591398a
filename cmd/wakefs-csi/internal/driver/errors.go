package driver

import (
	"context"
	"errors"
	"log/slog"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/wakefs/wakefs/fs"
)

// reportErrors logs each failed call, and gives its error a gRPC code if it has none.
func reportErrors(log *slog.Logger) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, q any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		resp, err := handle(ctx, q)
		if err == nil {
			return resp, nil
		}
		if _, coded := status.FromError(err); !coded {
			err = status.Error(codeOf(err), err.Error())
		}
		log.Warn("a call failed", "call", info.FullMethod, "err", err)
		return nil, err
	}
}

// codeOf returns the code for an error of the kernel or of a wakefs node.
func codeOf(err error) codes.Code {
	switch {
	case isDisconnected(err), fs.KindOf(err) == fs.KindUnavailable:
		return codes.Unavailable
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return codes.ResourceExhausted
	}
	return codes.Internal
}

// isDisconnected reports whether err comes from a mount that no process serves any more.
func isDisconnected(err error) bool {
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
}

// invalid returns the error for a request that must not be repeated as it is.
func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}
