package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// offsiteHandlers serve `wakefs offsite`.
type offsiteHandlers struct {
	service *offsite.Service
	leads   func() bool
}

func (h *offsiteHandlers) set(ctx context.Context, q admin.OffsiteRequest) (admin.Recovery, error) {
	recovery, err := h.service.Set(ctx, q)
	return recovery, withoutKind(err)
}

func (h *offsiteHandlers) off(ctx context.Context, q admin.OffsiteOffRequest) (struct{}, error) {
	return struct{}{}, h.service.Off(ctx, q)
}

func (h *offsiteHandlers) status(context.Context, struct{}) (admin.Offsite, error) {
	return h.service.Status()
}

func (h *offsiteHandlers) fetch(ctx context.Context, req []byte) ([]byte, error) {
	return h.service.ServeFetch(ctx, req)
}

func (h *offsiteHandlers) sync(ctx context.Context, req []byte, w io.Writer) error {
	var q admin.OffsiteSyncRequest
	if err := json.Unmarshal(req, &q); err != nil {
		return fs.E("call", fs.KindInvalid, "", err)
	}
	err := h.service.Sync(ctx, q, func(r admin.OffsiteSync) error { return writeLine(w, r) })
	if err != nil && !h.leads() {
		return fs.Errorf("off-site sync", fs.KindUnavailable, "", "the leader has changed; try again")
	}
	return withoutKind(err)
}

// withoutKind keeps a caller from taking an unavailable bucket for an unavailable node.
func withoutKind(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

// offsiteOf returns the state of the copy, or nil if the node does not lead.
func offsiteOf(service *offsite.Service) *admin.Offsite {
	st, err := service.Status()
	if err != nil {
		return nil
	}
	return &st
}
