package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const pipelineName = "pipeline"

var (
	pipelineTime  = metric{"a delivery whose parts are converted and then counted", seconds, goal{}}
	pipelineWait  = metric{"that delivery, times as long as its parts alone", count, goal{atMost, 1.1}}
	pipelineScale = metric{"that delivery, times as long as one with a tenth of the parts", count, goal{atMost, 10}}
)

const convertScript = `//wake:on ready /pipeline-in/*/file-*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	b, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFile("/pipeline-out/parts/"+e.Name, b)
}
`

const countScript = `//wake:on ready /pipeline-in/*/done
//wake:needs .
package main

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	results, err := c.ReadDir("/pipeline-out/parts")
	if err != nil {
		return err
	}
	return c.WriteFile("/pipeline-out/count", []byte(fmt.Sprint(len(results))))
}
`

// pipeline measures what it costs that a unit's call waits for the work on its parts.
func (b *bench) pipeline(ctx context.Context) error {
	parts := b.sizes.parts
	for range b.config.rounds {
		// Both large runs follow a small one, since the node frees the files of a run during the next.
		var took [4]float64
		for i, run := range [...]struct {
			parts  int
			counts bool
		}{{parts / 10, true}, {parts, false}, {parts / 10, true}, {parts, true}} {
			var err error
			if took[i], err = b.node.deliverOnce(ctx, run.parts, run.counts); err != nil {
				return err
			}
		}
		small, alone, whole := (took[0]+took[2])/2, took[1], took[3]
		b.put(sample{pipelineTime, whole}, sample{pipelineWait, whole / alone}, sample{pipelineScale, whole / small})
	}
	return nil
}

// deliverOnce moves a delivery into place, and returns the seconds until its last call has ended.
func (n *node) deliverOnce(ctx context.Context, parts int, counts bool) (took float64, err error) {
	remove, err := n.folders("pipeline-new", "pipeline-in", "pipeline-out")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, remove()) }()

	functions := [][2]string{{"pipeline-convert", convertScript}}
	last, calls := "pipeline-convert", parts
	if counts {
		functions, last, calls = append(functions, [2]string{"pipeline-count", countScript}), "pipeline-count", 1
	}
	for _, f := range functions {
		defer func() { err = errors.Join(err, n.remove(ctx, f[0])) }()
		if _, err := n.deploy(ctx, f[0], f[1]); err != nil {
			return 0, err
		}
	}

	staged := filepath.Join(n.mount, "pipeline-new")
	err = parallel(ctx, 8, parts, func(i int) error { return createSmall(fileName(staged, i), i, false) })
	if err = errors.Join(err, create(filepath.Join(staged, "done"), []byte("sent"), true)); err != nil {
		return 0, err
	}
	took, err = timed(func() error {
		if err := os.Rename(staged, filepath.Join(n.mount, "pipeline-in", "delivery")); err != nil {
			return err
		}
		timeout := deployTimeout + time.Duration(parts)*10*time.Millisecond
		_, err := n.until(ctx, last, 5*time.Millisecond, timeout, func(f admin.Function) bool { return f.Done == uint64(calls) })
		return err
	})
	if err != nil || !counts {
		return took, err
	}

	counted, err := os.ReadFile(filepath.Join(n.mount, "pipeline-out", "count"))
	if err == nil && string(counted) != fmt.Sprint(parts) {
		err = fmt.Errorf("the call for the delivery has found %s of %d results", counted, parts)
	}
	return took, err
}
