package api

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

// secretHandlers serve `wakefs secret`.
type secretHandlers struct {
	secrets func() *egress.Secrets
	clock   func() int64
}

func (h *secretHandlers) secretSet(_ context.Context, q admin.SecretRequest) (struct{}, error) {
	return struct{}{}, h.secrets().Set(q.Name, q.Value, q.Owner, time.Unix(0, h.clock()))
}

func (h *secretHandlers) secretList(context.Context, struct{}) ([]funcapi.SecretInfo, error) {
	return h.secrets().List(), nil
}

func (h *secretHandlers) secretRemove(_ context.Context, q admin.SecretRequest) (struct{}, error) {
	return struct{}{}, h.secrets().Remove(q.Name)
}
