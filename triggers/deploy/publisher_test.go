package deploy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// TestPublisherOutwaitsEditor: a scan begins while an editor has moved a script aside. Withdrawing
// it would stop the function.
func TestPublisherOutwaitsEditor(t *testing.T) {
	w, err := fsnotify.NewWatcher() // outside virtual time, which its reader would stop
	must(t, err)
	defer w.Close()
	script := filepath.Join(t.TempDir(), "f.go")
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		p, err := NewPublisher(c.Files, filepath.Dir(script), fs.Cred{}, discard)
		must(t, err)
		publishes := func() bool {
			must(t, p.sync(t.Context(), w))
			_, err := c.Files.Resolve(t.Context(), Dir+"/f.go", false)
			must(t, registry.IgnoreGone(err))
			return err == nil
		}
		must(t, os.WriteFile(script, []byte(quietScript), 0o644))
		if !publishes() {
			t.Fatal("the script is not published")
		}

		must(t, os.Rename(script, script+"~"))
		saved := make(chan error, 1)
		time.AfterFunc(debounce/2, func() { saved <- os.WriteFile(script, []byte(quietScript), 0o644) })
		if !publishes() {
			t.Error("the script was withdrawn in the middle of a save")
		}
		must(t, <-saved)

		must(t, os.Remove(script))
		if publishes() {
			t.Error("the removed script is still published")
		}
	})
}

// observed calls look after each Tx of a session.
type observed struct {
	fs.Meta
	look func()
}

func (m observed) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	defer m.look()
	return m.Meta.Propose(ctx, tx, wait)
}

// The deployer finds the folder quiet after each Tx, as it does if the publisher stalls.
func TestFunctionIsPublishedInOneStep(t *testing.T) {
	w, err := fsnotify.NewWatcher()
	must(t, err)
	defer w.Close()
	c, host := newClusterWith(t, new(recordingPool)), t.TempDir()
	d := c.idleDeployer()
	c.Write(Dir+"/README", "")
	m := observed{c.Meta, func() { c.settle(d) }}
	p, err := NewPublisher(client.New(client.Options{Meta: m, Stripes: c.Files.Stripes(), Clock: c.Clock}), host, fs.Cred{}, discard)
	must(t, err)
	for _, version := range []string{"old", "new"} {
		must(t, errors.Join(os.RemoveAll(host+"/f"), os.Mkdir(host+"/f", 0o755)))
		for name, text := range map[string]string{
			"f.go": "//wake:files *.txt\n" + quietScript, "large.txt": strings.Repeat("x", 500_000), version + ".txt": "",
		} {
			must(t, os.WriteFile(host+"/f/"+name, []byte(text+"// "+version), 0o644))
		}
		must(t, p.sync(t.Context(), w))
	}
	if got := c.results(); !slices.Equal(got, []string{"deployed", "deployed"}) {
		t.Errorf("the log has %q", got)
	}
}

func TestPublisherWithoutInotify(t *testing.T) {
	closed, err := fsnotify.NewWatcher()
	must(t, err)
	must(t, closed.Close()) // so it takes no watches

	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		dir := t.TempDir()
		p, err := NewPublisher(c.Files, dir, fs.Cred{}, discard)
		must(t, err)
		save := func(name, text string) { must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)) }
		expect := func(name string, mode uint32) {
			t.Helper()
			if a, err := c.Files.Resolve(t.Context(), Dir+"/"+name, false); err != nil || a.Mode&0o777 != mode {
				t.Errorf("%s has mode %o, want %o; %v", name, a.Mode, mode, err)
			}
		}

		save("f.go", quietScript+"\n//wake:param\nvar Hook string\n")
		save("f.params", "Hook: none\n")
		must(t, p.sync(t.Context(), closed))
		expect("f.params", 0o644)

		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- p.run(ctx, nil) }()
		time.Sleep(pollInterval / 2)
		save("f.params", "Hook: https://example.com/key\n")
		time.Sleep(pollInterval)
		expect("f.params", 0o600)

		must(t, os.Rename(dir, dir+"~"))
		time.Sleep(pollInterval)
		if p.Failure() == "" {
			t.Error("the missing folder is not reported")
		}
		must(t, os.Rename(dir+"~", dir))
		time.Sleep(pollInterval)
		if got := p.Failure(); got != "" {
			t.Errorf("the folder is back, and it reports %s", got)
		}

		stop()
		must(t, <-ended)
	})
}
