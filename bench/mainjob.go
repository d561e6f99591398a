package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// mainJobName is the step that times files from the start of cp to their last result. The other
// side is `inotifywait | xargs -P2 SCRIPT` on the local disk, which syncs nothing, and on the mount
// of each peer.
const mainJobName = "main-job"

// mainJob runs each row in the loop, on one node, on three and on the peers, in turns.
func (b *bench) mainJob(ctx context.Context) (err error) {
	if _, err := exec.LookPath("inotifywait"); err != nil {
		b.report.notes = append(b.report.notes, "inotify-tools is not installed, so "+mainJobName+" was not measured")
		return nil
	}

	var peers []*peer
	for _, script := range b.config.peers {
		p := newPeer(script, filepath.Join(b.dir, mainJobName), nil)
		defer func() { err = errors.Join(err, p.close()) }()
		if err := p.start(ctx); err != nil {
			return err
		}
		peers = append(peers, p)
	}

	one, err := newNode(b.config, filepath.Join(b.dir, mainJobName, "one"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{one})) }()
	if _, err := one.start(ctx); err != nil {
		return err
	}

	three, err := b.threeNodes(ctx, mainJobName)
	defer func() { err = errors.Join(err, releaseAll(three)) }()
	if err != nil {
		return err
	}

	sides := []jobSide{{"one node", []*node{one}}, {"three nodes", three}}
	for i := range jobRows {
		if !b.config.jobMatch.MatchString(jobRows[i].name) {
			continue
		}
		if err := b.compareJob(ctx, &jobRows[i], sides, peers); err != nil {
			return fmt.Errorf("%s: %w", jobRows[i].name, err)
		}
	}
	return nil
}

// A jobSide is a cluster. Files are dropped on the mount of its first node.
type jobSide struct {
	name  string
	nodes []*node
}

func (s jobSide) metric(row *jobRow) metric {
	m := metric{"main job, " + s.name + ": " + row.name, seconds, goal{}}
	if len(s.nodes) == 1 {
		m.goal = row.goal
	}
	return m
}

// A job is a row with its files on the local disk.
type job struct {
	*jobRow
	dir   string // has the script job, and the inputs in files
	count int    // of the inputs
}

// compareJob measures one row. The local loop's results are the judge of the others.
func (b *bench) compareJob(ctx context.Context, row *jobRow, sides []jobSide, peers []*peer) (err error) {
	if _, err := bash(ctx, b.dir, row.needs); err != nil {
		b.report.notes = append(b.report.notes, fmt.Sprintf("%q was not measured, since this fails: %s", row.name, row.needs))
		return nil
	}

	j := &job{jobRow: row, dir: filepath.Join(b.local, unique("job"))}
	defer func() { err = errors.Join(err, os.RemoveAll(j.dir)) }()
	if err := j.prepare(ctx, b.sizes.jobDivisor); err != nil {
		return err
	}

	var turns []*peerTurns
	for _, p := range peers {
		turns = append(turns, &peerTurns{peer: p})
	}

	for range b.config.rounds {
		loop, want, err := j.inLoop(ctx, j.dir)
		if err != nil {
			return err
		}

		for _, side := range sides {
			took, got, err := j.asFunction(ctx, side.nodes)
			if err != nil {
				return err
			}
			if err := judge(got, want); err != nil {
				return fmt.Errorf("%s: %w", side.name, err)
			}
			b.put(sample{side.metric(row), took})
			b.report.add(false, []sample{{side.metric(row), loop}})
		}

		if err := b.takeTurns(ctx, j, turns, want); err != nil {
			return err
		}
	}

	for _, side := range sides {
		for _, t := range turns {
			for _, took := range t.seconds {
				b.report.addOfPeer(t.name, sample{side.metric(row), took})
			}
		}
	}
	return nil
}

// judge compares a digest of results with that of the loop on the local disk.
func judge(got, want string) error {
	if want == "" {
		return errors.New("the local loop has made no results; check the row's script")
	}
	if got == want {
		return nil
	}

	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	line := strings.LastIndexByte(want[:same], '\n') + 1
	return fmt.Errorf("its results differ from those of the local loop: %.80q instead of %.80q", got[line:], want[line:])
}

// peerTurns is what a peer has done in the rounds of one row.
type peerTurns struct {
	*peer
	seconds []float64 // empty once it has failed
	failed  bool
}

// takeTurns runs the loop once on each peer's mount. A peer that fails gets a note, and is out of
// the row. Only an interruption is an error.
func (b *bench) takeTurns(ctx context.Context, j *job, turns []*peerTurns, want string) error {
	for _, t := range turns {
		if t.failed {
			continue
		}

		err := t.use(ctx, b.sizes.jobTimeout, func(ctx context.Context) error {
			took, got, err := j.inLoop(ctx, t.mountPoint())
			if err != nil {
				return err
			}
			if err := judge(got, want); err != nil {
				return err
			}
			b.say.say("main job, %s: %s %s s", t.name, j.name, number(took))
			t.seconds = append(t.seconds, took)
			return nil
		})
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), err)
		}
		if err != nil {
			t.seconds, t.failed = nil, true
			note := fmt.Sprintf("%s has failed the row %q: %v", t.name, j.name, err)
			b.say.say("%s", note)
			b.report.notes = append(b.report.notes, note)
		}
	}
	return nil
}

// bash runs a text in a directory, and returns what it prints.
func bash(ctx context.Context, dir, text string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-ec", text, "bash"}, args...)...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "LC_ALL=C", "PATH=/usr/bin:/bin", "VIRTUAL_ENV=", "CONDA_PREFIX=")

	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%.60q: %w: %s%s", text, err, out, exit.Stderr)
	}
	return string(out), err
}

func (j *job) prepare(ctx context.Context, divisor int) error {
	files := filepath.Join(j.dir, "files")
	if err := os.MkdirAll(files, 0o755); err != nil {
		return err
	}
	if _, err := bash(ctx, files, "DIVISOR=$1"+jobHelpers+j.inputs, strconv.Itoa(divisor)); err != nil {
		return err
	}

	inputs, err := os.ReadDir(files)
	if err != nil {
		return err
	}
	j.count = len(inputs)

	head := "#!/bin/bash\nset -e\n"
	if j.inPython {
		head = "#!/usr/bin/python3\n"
	}
	return os.WriteFile(filepath.Join(j.dir, "job"), []byte(head+j.script+"\n"), 0o755)
}

// measure copies the inputs into dir/in, and returns the seconds until wait has returned, and the
// digest of dir/out. It removes dir.
func (j *job) measure(ctx context.Context, dir string, wait func() error) (took float64, digest string, err error) {
	took, err = timed(func() error {
		if _, err := bash(ctx, j.dir, `cp files/* "$1/in"`, dir); err != nil {
			return err
		}
		return wait()
	})
	if err != nil {
		return 0, "", err
	}

	digest, err = bash(ctx, filepath.Join(dir, "out"), cmp.Or(j.digest, allFiles))
	return took, digest, errors.Join(err, os.RemoveAll(dir))
}

func makeInAndOut(dir string) error {
	return errors.Join(os.MkdirAll(dir+"/in", 0o755), os.MkdirAll(dir+"/out", 0o755))
}

// inLoop runs the job under inotifywait, in a new directory below parent.
func (j *job) inLoop(ctx context.Context, parent string) (took float64, digest string, err error) {
	dir := filepath.Join(parent, unique("loop"))
	if err := makeInAndOut(dir); err != nil {
		return 0, "", err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watcher := exec.CommandContext(ctx, "inotifywait", "-m", "-e", "close_write,moved_to", "--format", "%w%f", dir+"/in")
	runner := exec.CommandContext(ctx, "bash", "-c", `stdbuf -oL head -n "$1" | xargs -P2 -I{} "$2" {} "$3"`,
		"bash", strconv.Itoa(j.count), j.dir+"/job", dir+"/out")
	runner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	runner.Cancel = func() error { return unix.Kill(-runner.Process.Pid, unix.SIGKILL) }
	var complaints strings.Builder
	runner.Stderr = &complaints

	if runner.Stdin, err = watcher.StdoutPipe(); err != nil {
		return 0, "", err
	}
	messages, err := watcher.StderrPipe()
	if err != nil {
		return 0, "", err
	}
	if err := watcher.Start(); err != nil {
		return 0, "", err
	}
	defer func() {
		stop()
		_ = watcher.Wait() // it was killed
	}()

	for lines := bufio.NewScanner(messages); !strings.Contains(lines.Text(), "established"); {
		if !lines.Scan() {
			return 0, "", errors.New("inotifywait has ended; check fs.inotify.max_user_instances")
		}
	}
	if err := runner.Start(); err != nil {
		return 0, "", err
	}
	wait := sync.OnceValue(func() error {
		if err := runner.Wait(); err != nil {
			return fmt.Errorf("the loop: %w: %.300s", err, complaints.String())
		}
		return nil
	})
	defer func() {
		stop()
		_ = wait() // measure has returned this error, or has failed before and the loop was killed
	}()
	return j.measure(ctx, dir, wait)
}

const jobFunction = `//wake:on ready /%[1]s/in/*
package main

import (
	"bytes"

	"github.com/wakefs/wakefs/triggers/wake"
)

const Out = "/%[1]s/out"

func Handle(c *wake.Context, e wake.Event) error {
	%[2]s
}
`

func (j *job) asFunction(ctx context.Context, nodes []*node) (took float64, digest string, err error) {
	first := nodes[0]
	name := strings.ReplaceAll(unique("job"), "-", "")
	dir := filepath.Join(first.mount, name)
	if err := errors.Join(makeInAndOut(dir), j.deploy(ctx, name, nodes)); err != nil {
		return 0, "", err
	}

	wait := func() error {
		_, err := first.ask(ctx, "function", "wait", "--timeout", "10m")
		return err
	}
	if err := wait(); err != nil {
		return 0, "", err
	}
	if took, digest, err = j.measure(ctx, dir, wait); err != nil {
		return 0, "", err
	}

	_, err = first.ask(ctx, "function", "remove", name)
	return took, digest, err
}

// deploy makes the job a function for the folder of its name, as the manual does.
func (j *job) deploy(ctx context.Context, name string, nodes []*node) error {
	first := nodes[0]
	if j.goBody != "" {
		_, err := first.deploy(ctx, name, fmt.Sprintf(jobFunction, name, j.goBody))
		return err
	}

	const steps = `"$1" function new $2 --in /$2/in --out /$2/out --flat $4 -- ./job {file} {out}
		cp -r $2 "$3/triggers"`
	if _, err := bash(ctx, j.dir, steps, first.binary, name, first.mount, j.flags); err != nil {
		return err
	}
	for _, n := range nodes {
		if _, err := n.ask(ctx, "function", "allow", name, "--yes"); err != nil {
			return err
		}
	}
	return nil
}
