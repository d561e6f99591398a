package api

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// addRecall adds to a function's row that it runs a sample which can lose data. That goes by the
// live version, and not by the lock, which a rollback leaves as it is.
func (h *triggerHandlers) addRecall(ctx context.Context, row *admin.Function, t *fs.Trigger) error {
	if t.Version == "" || registry.IsMissing(t) {
		return nil
	}
	sample, err := h.recalls.sampleOf(ctx, h.session, t)
	if sample == "" {
		return err
	}

	row.Recall = &admin.Recall{Sample: sample}
	if origin, _ := h.installer.Origin(ctx, t, nil); origin != nil { // the warning holds without it
		row.Recall.Installed = true
		row.Recall.Label = origin.Label
	}
	return nil
}

// maxRecallCache bounds a recallCache, which then starts afresh.
const maxRecallCache = 10_000

// A recallCache keeps each status from reading all sources.
type recallCache struct {
	mu      sync.Mutex
	samples map[string]string // results of install.Recalled, by version
}

func (c *recallCache) sampleOf(ctx context.Context, m fs.Meta, t *fs.Trigger) (string, error) {
	c.mu.Lock()
	sample, known := c.samples[t.Version]
	c.mu.Unlock()
	if known {
		return sample, nil
	}

	src, err := m.TriggerSource(ctx, t.Name, t.Version)
	if fs.KindOf(err) == fs.KindNotFound { // it has just been removed
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if files, err := script.Unpack(t.Name, src); err == nil { // else it is no sample
		sample = install.Recalled(t.Name, files)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.samples == nil || len(c.samples) >= maxRecallCache {
		c.samples = map[string]string{}
	}
	c.samples[t.Version] = sample
	return sample, nil
}
