package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/meta"
)

// quotaHandlers serve `wakefs quota`. They run on the leader.
type quotaHandlers struct {
	meta  *meta.Node
	files *client.Client
}

func (h *quotaHandlers) quota(ctx context.Context, q admin.QuotaRequest) (out admin.List[admin.Quota], err error) {
	var at string
	change := q.Remove || q.MaxBytes != nil || q.MaxFiles != nil
	if len(q.Path) > 0 || change {
		if at, err = cleanPath("quota", q.Path); err != nil {
			return nil, err
		}
	}
	list, err := h.meta.Quotas(ctx, at)
	if err == nil && change {
		if err = h.change(ctx, at, &q, list); err == nil {
			list, err = h.meta.Quotas(ctx, at)
		}
	}
	for _, k := range list {
		out = append(out, admin.Quota{
			Path: k.Path, Bytes: max(k.Bytes, 0), MaxBytes: k.MaxBytes, Files: max(k.Files, 0), MaxFiles: k.MaxFiles,
			Counting: k.Counting != 0,
		})
	}
	if at == "" {
		slices.SortFunc(out, func(a, b admin.Quota) int { return cmp.Compare(a.Path, b.Path) })
	}
	return out, err
}

// change sets or removes the quota of the directory at. above are the quotas that apply there.
func (h *quotaHandlers) change(ctx context.Context, at string, q *admin.QuotaRequest, above []meta.Quota) error {
	dir, err := h.files.Resolve(ctx, at, false)
	if err != nil {
		return err
	}
	if !dir.IsDir() {
		return fs.Errorf("quota", fs.KindNotDir, at, "only a folder can have a quota")
	}
	op := fs.SetQuota{Dir: dir.Ino, Remove: q.Remove}
	if len(above) > 0 && above[0].Dir == dir.Ino {
		op.MaxBytes, op.MaxFiles = above[0].MaxBytes, above[0].MaxFiles
	} else if q.Remove {
		return fs.Errorf("quota", fs.KindNotFound, at, "the folder has no quota; `wakefs quota list` shows them")
	}
	op.MaxBytes, op.MaxFiles = *cmp.Or(q.MaxBytes, &op.MaxBytes), *cmp.Or(q.MaxFiles, &op.MaxFiles)
	return h.meta.SetQuota(ctx, op)
}
