package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// The step samples looks for cliffs: a sample that fails within its own limits, or that pays more
// for each file or byte as its input grows. samplerows.go has the inputs.

const (
	samplesName = "samples"

	// smallShare is how many times the large input exceeds the small one.
	smallShare = 16
	// maxGrowth is the goal for the cost of a unit in the large input, against the small input.
	maxGrowth = 2
)

// samples runs each row at both sizes. A row that fails does not hold up the others.
func (b *bench) samples(ctx context.Context) error {
	var failures error
	for i := range sampleRows {
		row := &sampleRows[i]
		if !b.config.sampleMatch.MatchString(row.name()) {
			continue
		}
		missing := slices.DeleteFunc(strings.Fields(row.programs), func(name string) bool { return findProgram(name) != "" })
		if len(missing) > 0 {
			b.report.notes = append(b.report.notes, fmt.Sprintf("%s is not installed, so %s was not measured", missing[0], row.name()))
			continue
		}

		if err := b.compareSizes(ctx, row); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", row.name(), err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failures
}

// compareSizes has one round, because the large inputs take minutes.
func (b *bench) compareSizes(ctx context.Context, row *sampleRow) error {
	large := max(row.large/b.sizes.sampleDivisor, 2)
	var unitCosts []float64
	for _, size := range []int{max(large/smallShare, 1), large} {
		cpu, peak, err := b.runSample(ctx, row, size)
		if err != nil {
			return fmt.Errorf("%s %s: %w", thousands(int64(size)), row.unit, err)
		}

		what := fmt.Sprintf("%s, %s %s", row.sample, thousands(int64(size)), row.unit)
		b.put(sample{metric{what + ", CPU time", seconds, goal{}}, cpu},
			sample{metric{what + ", peak of a worker", megabytes, goal{}}, float64(peak) / 1e6})
		unitCosts = append(unitCosts, max(cpu, 0.01)/float64(size)) // CPU time is counted in ticks
	}

	b.put(sample{row.growth(), unitCosts[1] / unitCosts[0]})
	return nil
}

// runSample installs a sample on a new node, and lets the sample work off an input. It returns the
// CPU seconds of the node and its workers, and the most memory of a worker, in bytes.
func (b *bench) runSample(ctx context.Context, row *sampleRow, size int) (cpu float64, peak int64, err error) {
	dir := filepath.Join(b.dir, samplesName)
	n, err := newNode(b.config, dir)
	if err != nil {
		return 0, 0, err
	}
	defer func() {
		released, failed := n.release()
		if released {
			failed = errors.Join(failed, os.RemoveAll(dir))
		}
		err = errors.Join(err, failed)
	}()
	server, err := startSampleServer(ctx, b.config, filepath.Join(dir, "server"), row.sample)
	defer func() { err = errors.Join(err, server.stop()) }()
	if err != nil {
		return 0, 0, err
	}
	if _, err := n.start(ctx); err != nil {
		return 0, 0, err
	}
	if err := n.prepareSample(ctx, row, size, server); err != nil {
		return 0, 0, err
	}

	before, err := treeCPUSeconds(n.pid())
	if err != nil {
		return 0, 0, err
	}
	if peak, err = n.workOff(ctx, row); err != nil {
		return 0, 0, err
	}
	after, err := treeCPUSeconds(n.pid())
	if err != nil {
		return 0, 0, err
	}

	if !n.hasResult(row) {
		return 0, 0, fmt.Errorf("the sample has not made %s", row.result)
	}
	return after - before, peak, nil
}

func (n *node) hasResult(row *sampleRow) bool {
	found, _ := filepath.Glob(filepath.Join(n.mount, row.result)) // the patterns are valid
	return len(found) > 0
}

// prepareSample leaves a sample disabled, with the events of an input in /in.
func (n *node) prepareSample(ctx context.Context, row *sampleRow, size int, server *sampleServer) error {
	if _, err := n.folders("in", "out"); err != nil {
		return err
	}
	id, key := filepath.Join(filepath.Dir(n.data), "id"), filepath.Join(filepath.Dir(n.data), "key")
	err := errors.Join(os.WriteFile(id, []byte(server.keyID), 0o600), os.WriteFile(key, []byte(server.key), 0o600))
	if err != nil {
		return err
	}

	install := []string{"function", "install", row.sample, "--allow", "--yes"}
	if !row.isScheduled() {
		install = append(install, "--set", "In=/in")
	}
	places := strings.NewReplacer("SERVER", server.address, "FOLDER", server.dir)
	for setting := range strings.FieldsSeq(row.settings) {
		install = append(install, "--set", places.Replace(setting))
	}
	for _, args := range [][]string{
		{"secret", "add", "id", "--file", id}, {"secret", "add", "key", "--file", key},
		install, {"function", "disable", row.sample},
	} {
		if err := program(ctx, n.binary, append(args, "--data", n.data)...); err != nil {
			return err
		}
	}
	if row.isScheduled() {
		return row.input(ctx, server.dir, size)
	}
	return row.input(ctx, filepath.Join(n.mount, "in"), size)
}

// workOff enables a function, waits until it has no events, and returns the most memory that a
// process below the node has had.
func (n *node) workOff(ctx context.Context, row *sampleRow) (peak int64, err error) {
	name := row.sample
	if err := n.pause(ctx, name, false); err != nil {
		return 0, err
	}

	f, err := n.until(ctx, name, 100*time.Millisecond, time.Hour, func(f admin.Function) bool {
		for _, pid := range descendants(n.pid()) {
			most, _ := procField(fmt.Sprintf("/proc/%d/status", pid), "VmHWM:") // the process may have ended
			peak = max(peak, most)
		}
		isIdle := f.Done > 0 && f.Backlog == 0 && (!row.isScheduled() || n.hasResult(row))
		return f.Failed+f.Dead+f.Rejected > 0 || isIdle
	})
	if err != nil || f.Failed+f.Dead+f.Rejected == 0 {
		return peak, err
	}

	log, err := exec.CommandContext(ctx, n.binary, "function", "logs", name, "--data", n.data).CombinedOutput()
	return 0, errors.Join(fmt.Errorf("a call has failed, or has rejected its file: %s", log[max(len(log)-600, 0):]), err)
}
