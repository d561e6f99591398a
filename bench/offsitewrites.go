package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// offsiteWritesName is the step that compares writes during a first upload with writes on a node
// that has no off-site copy. Its second column is not the local disk.
const offsiteWritesName = "offsite-writes"

// A writeLoad makes files one after another.
type writeLoad struct {
	what  string
	unit  unit
	each  int // units in a file
	write func(ctx context.Context, path string) error
}

var writeLoads = []writeLoad{
	{"small files created", perSecond, 1, func(_ context.Context, path string) error {
		return createSmall(path, 0, false)
	}},
	{"sequential write", mibPerSecond, 64, func(ctx context.Context, path string) error {
		return writeStream(ctx, path, 64<<20)
	}},
}

// offsiteWrites lets each side go first in every other round.
func (b *bench) offsiteWrites(ctx context.Context) error {
	// The loads run for a time, so a fast disk needs room for many times the backlog.
	if ok, err := b.hasRoom(offsiteWritesName, 16*b.sizes.offsite.backlog); !ok {
		return err
	}
	sides := []bool{true, false}
	for round := range b.config.rounds {
		for _, uploading := range sides {
			samples, err := b.writeOnSite(ctx, uploading)
			if err != nil {
				return err
			}
			b.report.add(uploading, samples)
			b.say.say("%s %d/%d, uploading %v: %s", offsiteWritesName, round+1, b.config.rounds, uploading, describe(samples))
		}
		slices.Reverse(sides)
	}
	return nil
}

// writeOnSite runs the loads on a new node, so that both sides begin with the same data, and each
// upload is a first one.
func (b *bench) writeOnSite(ctx context.Context, uploading bool) (samples []sample, err error) {
	s, err := b.newSite(true)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if _, err := s.start(ctx); err != nil {
		return nil, err
	}
	if err := writeStream(ctx, filepath.Join(s.mount, "backlog"), b.sizes.offsite.backlog); err != nil {
		return nil, err
	}
	unix.Sync()
	if uploading {
		if err := s.startCopy(ctx); err != nil {
			return nil, err
		}
		if err := s.awaitTraffic(ctx, func(t traffic) bool { return t.packs > 0 }); err != nil {
			return nil, err
		}
	}
	for _, load := range writeLoads {
		more, err := load.measure(ctx, s, b.sizes.foreground/2, uploading)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load.what, err)
		}
		samples = append(samples, more...)
	}
	return samples, nil
}

// packTimeout is for how long a load is extended if no pack has arrived beside it.
const packTimeout = 10 * time.Second

// measure writes for a period. If the site is uploading, the bucket must get packs meanwhile, and
// not yet the point.
func (l *writeLoad) measure(ctx context.Context, s *site, period time.Duration, uploading bool) ([]sample, error) {
	before := s.bucket.traffic()
	noPack := func() bool { return uploading && s.bucket.traffic().packs == before.packs }
	began := time.Now()
	files := 0
	for ; time.Since(began) < period || noPack(); files++ {
		if time.Since(began) > period+packTimeout {
			return nil, errors.New("the upload sent nothing meanwhile")
		}
		path := filepath.Join(s.mount, fmt.Sprint(l.what, files))
		if err := errors.Join(l.write(ctx, path), ctx.Err()); err != nil {
			return nil, err
		}
	}
	took := time.Since(began).Seconds()
	after := s.bucket.traffic()
	if after.points > 0 {
		return nil, errors.New("the upload ended before the measurement did")
	}
	writes := metric{l.what + ": during an upload, without a copy", l.unit, goal{ratioAtLeast, 0.8}}
	samples := []sample{{writes, rate(files*l.each, took)}}
	if uploading {
		upload := metric{l.what + ": the upload meanwhile", mibPerSecond, goal{}}
		samples = append(samples, sample{upload, float64(after.bytes-before.bytes) / (1 << 20) / took})
	}
	return samples, nil
}
