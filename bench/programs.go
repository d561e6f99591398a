package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/wakefs/wakefs/fs/node/admin"
)

const programsName = "programs"

var (
	programStart     = metric{"CPU time to start a program, the node's included", milliseconds, goal{atMost, 30}}
	programRead      = metric{"a program reads a file through its sandbox", mibPerSecond, goal{atLeast, 500}}
	programTranscode = metric{"ffmpeg transcodes a video", seconds, goal{ratioAtLeast, 0.95}}
)

// programScript runs each line of a file as a command, and writes the seconds that all took.
const programScript = `//wake:on arrive /jobs/*
//wake:allow run true dd FFMPEG
package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	began := time.Now()
	err := c.EachLine(e.Path, func(line string) error {
		args := strings.Fields(line)
		return c.Command(args[0], args[1:]...).Run()
	})
	if err != nil {
		return wake.Permanent(err)
	}
	return c.WriteFile("/took", []byte(fmt.Sprint(time.Since(began).Seconds())))
}
`

// programs measures the sandbox of the programs that functions run, on a node of its own.
func (b *bench) programs(ctx context.Context) (err error) {
	n, err := newNode(b.config, filepath.Join(b.dir, programsName))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, releaseAll([]*node{n})) }()
	n.more = []string{"--allow-run", "true", "--allow-run", "dd", "--allow-run", "ffmpeg"}
	if _, err := n.start(ctx); err != nil {
		return err
	}
	ffmpeg := "ffmpeg"
	if _, err := exec.LookPath(ffmpeg); err != nil {
		ffmpeg, b.report.notes = "", append(b.report.notes, "ffmpeg is not installed, so no transcode was measured")
	}
	if _, err := n.folders("jobs"); err != nil {
		return err
	}
	if _, err := n.deploy(ctx, programsName, strings.Replace(programScript, "FFMPEG", ffmpeg, 1)); err != nil {
		return err
	}
	if err := writeStream(ctx, filepath.Join(n.mount, "stream"), b.sizes.stream); err != nil {
		return err
	}
	for range b.config.rounds {
		const starts = 50
		before, err := treeCPUSeconds(n.pid())
		if err != nil {
			return err
		}
		if _, err := n.runJob(ctx, strings.Repeat("true\n", starts)); err != nil {
			return err
		}
		after, err := treeCPUSeconds(n.pid())
		if err != nil {
			return err
		}
		took, err := n.runJob(ctx, "dd if=/stream of=/dev/null bs=1M status=none")
		if err != nil {
			return err
		}
		b.put(sample{programStart, (after - before) * 1000 / starts}, sample{programRead, rate(int(b.sizes.stream>>20), took)})
	}
	if ffmpeg == "" {
		return nil
	}
	return b.transcode(ctx, n)
}

// transcode compares ffmpeg in a function with ffmpeg on the other side.
func (b *bench) transcode(ctx context.Context, n *node) error {
	bare := func(line string) error {
		args := strings.Fields(line)
		if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", line, err, out)
		}
		return nil
	}
	for _, dir := range []string{n.mount, b.local} {
		if err := makeVideo(ctx, dir+"/in.mov", b.sizes.video); err != nil {
			return err
		}
	}
	const line = "ffmpeg -v error -y -i %s/in.mov -c:v libx264 -preset veryfast -movflags +faststart %[1]s/out.mp4"
	for range b.config.rounds {
		took, err := n.runJob(ctx, fmt.Sprintf(line, ""))
		if err != nil {
			return err
		}
		b.put(sample{programTranscode, took})
		if took, err = timed(func() error { return bare(fmt.Sprintf(line, b.local)) }); err != nil {
			return err
		}
		b.report.add(false, []sample{{programTranscode, took}})
	}
	return errors.Join(os.Remove(b.local+"/in.mov"), os.Remove(b.local+"/out.mp4"))
}

func makeVideo(ctx context.Context, path string, length time.Duration) error {
	source := fmt.Sprintf("testsrc2=d=%d:s=1280x720", length/time.Second)
	return program(ctx, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", source, "-c:v", "mpeg4", "-q:v", "3", path)
}

// runJob has programScript run the commands, and returns the seconds that they took.
func (n *node) runJob(ctx context.Context, commands string) (took float64, err error) {
	all, err := n.list(ctx)
	if err != nil {
		return 0, err
	}
	before := all[programsName]
	if err := os.WriteFile(filepath.Join(n.mount, "jobs", unique("job")), []byte(commands), 0o644); err != nil {
		return 0, err
	}
	now, err := n.until(ctx, programsName, 5*listPoll, 10*time.Minute, func(f admin.Function) bool {
		return f.Done > before.Done || f.Dead > before.Dead
	})
	if err != nil {
		return 0, err
	}
	if now.Done == before.Done {
		return 0, fmt.Errorf("the function failed to run %.40q: %+v", commands, now)
	}
	text, err := os.ReadFile(filepath.Join(n.mount, "took"))
	if err == nil {
		_, err = fmt.Sscan(string(text), &took)
	}
	return took, err
}

// treeCPUSeconds is cpuSeconds with the descendants that still run. A sandbox that is kept for the
// next program has the time of the earlier ones.
func treeCPUSeconds(pid int) (float64, error) {
	total, err := cpuSeconds(pid)
	for _, child := range descendants(pid) {
		if seconds, err := cpuSeconds(child); err == nil { // else it has just ended
			total += seconds
		}
	}
	return total, err
}

// cpuSeconds returns the CPU time of a process and of the children that it has waited for.
func cpuSeconds(pid int) (float64, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	st, err := p.Stat()
	const ticksPerSecond = 100
	return st.CPUTime() + float64(st.CUTime+st.CSTime)/ticksPerSecond, err
}
