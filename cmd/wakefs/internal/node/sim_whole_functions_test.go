//go:build sim

package node

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// All scripts have the same body. It tells their versions by the budget of operations, which is
// baseOps plus the version.
const baseOps = 10000

// saveFunctions saves the first versions, and does not wait until they are live.
func (m *mailroom) saveFunctions(rng *rand.Rand) {
	m.save(rng, "mates", 0, "on ready /mates/*.shp", "needs {stem}.dbf {stem}.shx")
	m.save(rng, "runs", 0, "on ready /runs/*/done", "needs .")
	m.save(rng, "inbox", 0, "on ready /in/*")
}

// saveAgain saves new versions of the function "inbox". Each has one more glob, for a file that is
// written right after the save.
func (m *mailroom) saveAgain(rng *rand.Rand) {
	rule := "on ready /in/*"
	for range rng.IntN(4) {
		time.Sleep(upTo(rng, busyTime/2))
		version := m.saved.Load() + 1
		name := fmt.Sprint("/later/", version)
		rule += " " + name

		m.save(rng, "inbox", version, rule)
		m.saved.Store(version)
		m.writeRecord(rng, name, overwriting)
	}
}

// save writes a script with a random pace, in its place or by a rename.
func (m *mailroom) save(rng *rand.Rand, function string, version int64, directives ...string) {
	directives = append(directives, fmt.Sprint("budget ops=", baseOps+version))
	for _, pace := range []string{"batch 4 30ms", "settle 20ms", pick(rng, "concurrency 1", "order trigger")} {
		if rng.IntN(3) == 0 {
			directives = append(directives, pace)
		}
	}

	final := "/triggers/" + function + ".go"
	name := pick(rng, final, "/tmp/script")
	m.onAnyMachine(rng, func(p *process) {
		m.must("saving "+function, p.files.WriteFile(p.ctx, &fs.Cred{}, name, scriptWith(directives...), 0o644))
		if name != final {
			m.must("saving "+function, rename(p.ctx, p.files, name, final))
		}
		m.logf("%s has saved %s with %q", p.addr, function, directives)
	})
}

// archive is the body of the functions. It may fail after it has done its work.
func (m *mailroom) archive(c *wake.Context, e wake.Event) error {
	m.callsMu.Lock()
	rng := split(m.callsRNG)
	m.callsMu.Unlock()

	m.logf("version %d is called for %s, inode %d", c.Budget().Ops-baseOps, e.Path, e.Ino)
	err := moveToArchive(rng, c, e)
	// Only another leader's call can remove a file during this call.
	if errors.Is(err, iofs.ErrNotExist) && !m.failedOver.Load() {
		m.fatalf("a function was called without its file: %v", err)
	}
	if err == nil {
		err = stumble(rng, c)
	}

	m.logf("the call for %s returns %v", e.Path, err)
	return err
}

// moveToArchive appends an event's files to an archive as one entry, and removes them.
func moveToArchive(rng *rand.Rand, c *wake.Context, e wake.Event) error {
	entry := fmt.Appendf(nil, "%s%d\n", entryHead, c.Budget().Ops-baseOps)
	for _, name := range filesOfUnit(c.Trigger(), e.Path) {
		dawdle(rng)
		content, err := c.ReadFile(name)
		if err != nil {
			return err
		}
		entry = append(entry, content...)

		dawdle(rng)
		if err := c.Remove(name); err != nil {
			return err
		}
	}

	if c.Trigger() == "runs" {
		if err := c.RemoveAll(path.Dir(e.Path)); err != nil {
			return err
		}
	}

	dawdle(rng)
	w, err := c.Append("/archive/" + e.Name)
	if err != nil {
		return err
	}
	_, err = w.Write(entry)
	return errors.Join(err, w.Close())
}

// filesOfUnit returns the files that a function handles together with the one that has woken it.
func filesOfUnit(function, name string) []string {
	switch function {
	case "mates":
		stem := strings.TrimSuffix(name, ".shp")
		return []string{name, stem + ".dbf", stem + ".shx"}
	case "runs":
		return []string{name, path.Dir(name) + "/data", path.Dir(name) + "/below/data"}
	}
	return []string{name}
}

// stumble sometimes returns an error, but never so often that an event runs out of attempts.
func stumble(rng *rand.Rand, c *wake.Context) error {
	switch n := rng.IntN(16); {
	case n == 0:
		return wake.RetryAfter(time.Second, errors.New("busy"))
	case n <= 2 && c.Attempt() <= 2:
		return errors.New("stumbled")
	}
	return nil
}
