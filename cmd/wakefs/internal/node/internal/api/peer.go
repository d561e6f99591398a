package api

import (
	"context"
	"io"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// peerHandlers serve the calls that nodes make to each other, and the backup stream.
type peerHandlers struct {
	meta     *meta.Node
	scrubber *scrub.Scrubber
	run      call
}

func (h *peerHandlers) verify(ctx context.Context, q admin.CheckRequest) (scrub.Verdict, error) {
	return h.scrubber.VerifyAsLeader(ctx, q)
}

func (h *peerHandlers) digest(ctx context.Context, mark string) (string, error) {
	return h.meta.DigestAt(ctx, mark)
}

func (h *peerHandlers) resync(context.Context, struct{}) (struct{}, error) {
	return struct{}{}, h.meta.Resync()
}

func (h *peerHandlers) runFunction(ctx context.Context, req []byte) ([]byte, error) {
	return h.run(ctx, req)
}

func (h *peerHandlers) backup(ctx context.Context, _ []byte, w io.Writer) error {
	return h.meta.Backup(ctx, w)
}
