package api

import (
	"context"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// UploadLinks are the upload links of the file system; see web.NewUploadLinks.
type UploadLinks interface {
	Add(context.Context, admin.LinkRequest) (admin.UploadLink, error)
	List(context.Context) ([]admin.UploadLink, error)
	Remove(ctx context.Context, id string) (admin.UploadLink, error)
}

// linkHandlers serve `wakefs link`, on any node.
type linkHandlers struct{ links UploadLinks }

func (h *linkHandlers) add(ctx context.Context, q admin.LinkRequest) (admin.UploadLink, error) {
	return h.links.Add(ctx, q)
}

func (h *linkHandlers) list(ctx context.Context, _ admin.None) (admin.List[admin.UploadLink], error) {
	return h.links.List(ctx)
}

func (h *linkHandlers) remove(ctx context.Context, q admin.LinkRequest) (admin.UploadLink, error) {
	return h.links.Remove(ctx, admin.LinkIDIn(q.ID))
}
