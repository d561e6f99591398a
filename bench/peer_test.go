package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// memoryPeer is a script whose mount is a tmpfs. Its processes end when that is unmounted.
const memoryPeer = `#!/bin/bash
case $1 in
serve) touch "$3/ready"; exec sleep infinity ;;
mount) mount -t tmpfs peer "$4"; while mountpoint -q "$4"; do sleep 0.05; done ;;
esac
`

func scriptedPeer(t *testing.T, name, text string) *peer {
	t.Helper()
	script := filepath.Join(t.TempDir(), name+".sh")
	must(t, os.WriteFile(script, []byte(text), 0o755))

	p := newPeer(script, t.TempDir(), nil)
	t.Cleanup(func() {
		must(t, p.close())
		if isMountPoint(p.mountPoint()) {
			t.Errorf("%s is still mounted", name)
		}
	})
	return p
}

func startMemoryPeer(t *testing.T, name string) *peer {
	t.Helper()
	testkit.NeedRoot(t)
	if _, err := exec.LookPath("inotifywait"); err != nil {
		t.Skip("needs inotify-tools")
	}
	p := scriptedPeer(t, name, memoryPeer)
	must(t, p.start(t.Context()))
	return p
}

// jobBench returns a bench and a job of one file. The job runs the text before, in which $2 is the
// folder for results, and has the peer's name in its path.
func jobBench(t *testing.T, before string) (*bench, *job) {
	t.Helper()
	b := &bench{sizes: &sizes{jobTimeout: time.Hour}, report: &report{}, say: &progress{out: t.Output(), start: time.Now()}}
	j := &job{jobRow: &jobRow{name: "row", inputs: "texts 1", script: before + "\n" + upperScript}, dir: t.TempDir()}
	must(t, j.prepare(t.Context(), 1))
	return b, j
}

func TestAPeerThatFailsGetsANoteAndNoFigure(t *testing.T) {
	var turns []*peerTurns
	for _, name := range []string{"Good", "Wrong", "Late"} {
		turns = append(turns, &peerTurns{peer: startMemoryPeer(t, name)})
	}
	b, j := jobBench(t, `case $2 in
		*/Wrong/*) touch "$2/extra" ;;
		*/Late/*) mkdir "$2/../../only-once" ;;
		esac`)
	_, want, err := j.inLoop(t.Context(), j.dir)
	must(t, err)

	for range 3 {
		must(t, b.takeTurns(t.Context(), j, turns, want))
	}
	for i, figures := range []int{3, 0, 0} {
		if got := turns[i].seconds; len(got) != figures {
			t.Errorf("%s has the figures %v, want %d", turns[i].name, got, figures)
		}
	}
	notes := b.report.notes
	if len(notes) != 2 || !strings.Contains(notes[0], "results differ") || !strings.Contains(notes[1], "only-once") {
		t.Errorf("the notes are %q, want one with the reason for each of Wrong and Late", notes)
	}
}

func TestAPeerThatHangsIsMountedAgainForTheNextRow(t *testing.T) {
	p := startMemoryPeer(t, "Hangs")
	b, j := jobBench(t, `[[ $2 != */Hangs/* ]] || sleep infinity`)
	b.sizes.jobTimeout = 100 * time.Millisecond
	must(t, b.takeTurns(t.Context(), j, []*peerTurns{{peer: p}}, "any"))
	if notes := b.report.notes; len(notes) != 1 || !strings.Contains(notes[0], "not finished after 100ms") {
		t.Errorf("the notes are %q", notes)
	}

	must(t, p.use(t.Context(), time.Hour, func(context.Context) error { return nil }))
}

func TestTheDiskUnderAPeerDoesNotCountAsItsMount(t *testing.T) {
	p := startMemoryPeer(t, "Gone")
	err := p.use(t.Context(), time.Hour, func(context.Context) error {
		return unix.Unmount(p.mountPoint(), unix.MNT_DETACH)
	})
	if err == nil || !strings.Contains(err.Error(), "its mount has ended") {
		t.Errorf("returned %v", err)
	}
}

func TestAnInterruptionEndsTheLoopsPrograms(t *testing.T) {
	p := startMemoryPeer(t, "Interrupted")
	pidFile := filepath.Join(t.TempDir(), "pid")
	b, j := jobBench(t, fmt.Sprintf(`echo $$ > %[1]s.new; mv %[1]s.new %[1]s; exec sleep infinity`, pidFile))

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	done := make(chan error, 1)
	go func() { done <- b.takeTurns(ctx, j, []*peerTurns{{peer: p}}, "any") }()
	var pid []byte
	testkit.Eventually(t, "the job runs", func() (err error) {
		pid, err = os.ReadFile(pidFile)
		return err
	})

	interrupt()
	if err := <-done; !errors.Is(err, context.Canceled) || len(b.report.notes) > 0 {
		t.Errorf("returned %v, with the notes %q", err, b.report.notes)
	}
	testkit.Until(t, "the job has ended", func() bool {
		_, err := os.Readlink(filepath.Join("/proc", strings.TrimSpace(string(pid)), "exe"))
		return err != nil
	})
}

func TestAScriptNamesItsS3Server(t *testing.T) {
	p := scriptedPeer(t, "Other", `#!/bin/bash
		echo "http://key:secret@$2:9000/$1" > "$3/url"; mv "$3/url" "$3/ready"; exec sleep infinity`)
	server, err := startS3Peer(t.Context(), p)
	must(t, err)
	if server.name != "Other" || server.bucket != "s3" {
		t.Errorf("the server is %s, with the bucket %s", server.name, server.bucket)
	}
}

func TestTheScriptsNameAMissingProgram(t *testing.T) {
	tools := t.TempDir()
	for _, tool := range []string{"dirname", "cksum"} {
		path, err := exec.LookPath(tool)
		must(t, err)
		must(t, os.Symlink(path, filepath.Join(tools, tool)))
	}
	t.Setenv("PATH", tools)

	for _, tc := range []struct{ script, verb, program string }{
		{"JuiceFS.sh", "serve", "juicefs"}, {"SeaweedFS.sh", "serve", "weed"},
		{"MinIO.sh", "s3", "minio"}, {"Garage.sh", "s3", "garage"},
	} {
		p := newPeer(filepath.Join("peers", tc.script), t.TempDir(), nil)
		err := p.serve(t.Context(), tc.verb)
		if err == nil || !strings.Contains(err.Error(), tc.program+" is not on PATH") {
			t.Errorf("%s: %v", tc.script, err)
		}
		must(t, p.close())
	}
}
