package meta

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Quota is a quota with the path of its directory.
type Quota struct {
	fs.Quota
	Path string
}

// Quotas returns all quotas or, if path is not empty, those that apply there, the nearest first.
func (n *Node) Quotas(ctx context.Context, path string) (list []Quota, err error) {
	err = n.scanState(ctx, func(r kv.Reader) error {
		quotas, err := state.Quotas(r)
		if path != "" && err == nil {
			a, missing := state.Resolve(r, path)
			if missing != nil {
				return fs.E("quota", fs.KindOf(missing), path, nil)
			}
			quotas, err = state.QuotasOf(r, a.Ino)
		}
		for i := 0; i < len(quotas) && err == nil; i++ {
			list = append(list, Quota{Quota: fs.Quota(quotas[i])})
			list[i].Path, err = state.Path(r, quotas[i].Dir)
		}
		return err
	})
	return list, err
}

// SetQuota sets or removes a quota, and returns once its usage is exact. If it is interrupted, the
// leader finishes the count later. Its errors are those of fs.SetQuota.
func (n *Node) SetQuota(ctx context.Context, op fs.SetQuota) error {
	res, err := n.proposeOne(ctx, &op, fs.Committed)
	if err != nil || res.ID == 0 {
		return err
	}
	n.counting.Lock()
	defer n.counting.Unlock()
	return n.countQuota(ctx, op.Dir)
}

// countQuota completes the usage of a directory's quota, if that is still necessary.
func (n *Node) countQuota(ctx context.Context, dir fs.Ino) error {
	for again := true; again; {
		err := n.scanState(ctx, func(r kv.Reader) error {
			list, err := state.QuotasOf(r, dir)
			again = false
			if err != nil || len(list) == 0 || list[0].Dir != dir || list[0].Counting == 0 {
				return err
			}
			q := &list[0]
			if _, err := state.GetHold(r, q.Counting); fs.KindOf(err) == fs.KindNotFound { // start over
				again = true
				_, err := n.proposeOne(ctx, &fs.SetQuota{Dir: dir, MaxBytes: q.MaxBytes, MaxFiles: q.MaxFiles}, fs.Committed)
				return err
			}
			bytes, files, err := state.CountUsage(state.At(r, q.Counting), dir)
			if err != nil {
				return err
			}
			_, err = n.proposeOne(ctx, &fs.AddUsage{Dir: dir, Snapshot: q.Counting, Bytes: bytes, Files: files}, fs.Committed)
			again = fs.KindOf(err) == fs.KindConflict
			if err != nil && !again { // again: it was set anew
				return err
			}
			if _, err := n.proposeOne(ctx, &fs.Release{Hold: q.Counting}, fs.Committed); fs.KindOf(err) != fs.KindNotFound {
				return err
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// resumeQuotas finishes the counts that a crash or an operator has interrupted.
func (n *Node) resumeQuotas(ctx context.Context) {
	if !n.Leads() || !n.counting.TryLock() {
		return
	}
	defer n.counting.Unlock()
	list, err := readApplied(n, state.Quotas)
	for i := 0; i < len(list) && err == nil; i++ {
		if list[i].Counting != 0 {
			err = n.countQuota(ctx, list[i].Dir)
		}
	}
	if err != nil && ctx.Err() == nil && n.Leads() {
		n.opts.Logger.Warn("cannot count the usage of a quota; trying again in a minute", "err", err)
	}
}
