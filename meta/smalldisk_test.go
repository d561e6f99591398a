package meta

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSmallDiskTakesOverwrites keeps inline files that take a quarter of the disk, and overwrites
// them six times. The log, old tables and raft snapshots must make way.
func TestSmallDiskTakesOverwrites(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipUnderRace(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) { overwriteSmallDisk(t, time.Millisecond, 1) })
}

// TestSmallDiskTakesABurst does the same without a pause for the background work.
func TestSmallDiskTakesABurst(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) { overwriteSmallDisk(t, 0, 1) })
}

// TestSmallDiskTakesAScatteredBurst makes each flush overlap all tables.
func TestSmallDiskTakesAScatteredBurst(t *testing.T) {
	testkit.Slow(t)
	testkit.SkipUnderRace(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) { overwriteSmallDisk(t, 0, 101) })
}

func overwriteSmallDisk(t *testing.T, pause time.Duration, stride int) {
	const size, files = 16_000, smallDisk / 4 / 16_000
	mem := disk.NewMem()
	mem.SetCapacity(smallDisk)
	n := openTest(t, "", func(o *Options) { o.Dir, o.Disk = "", mem })
	defer n.Close()
	s := openSession(t, n, "test")
	var inos []fs.Ino
	for i := range files {
		tx := createTx(t, s, fs.RootIno, fmt.Sprint(i))
		if _, err := s.Propose(t.Context(), tx, fs.Accepted); err != nil {
			t.Fatal(err)
		}
		inos = append(inos, tx.Ops[0].(*fs.Create).Ino)
	}
	random := rand.NewChaCha8([32]byte{})
	for i := range 6 * files {
		time.Sleep(pause)
		data := make([]byte, size)
		_, _ = random.Read(data) // never fails
		op := &fs.Commit{Ino: inos[i*stride%files], Extents: []fs.Extent{{Len: size, Inline: data}}}
		if _, err := s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed); err != nil {
			t.Fatalf("after %d MiB of writes: %v", i*size>>20, err)
		}
	}
}

// messages is a log handler that calls a function with each message.
type messages func(string)

func (messages) Enabled(context.Context, slog.Level) bool        { return true }
func (m messages) Handle(_ context.Context, r slog.Record) error { m(r.Message); return nil }
func (m messages) WithAttrs([]slog.Attr) slog.Handler            { return m }
func (m messages) WithGroup(string) slog.Handler                 { return m }

// TestStartOnAFullDisk checks that a node that has to wait for space says so, and starts when there
// is some.
func TestStartOnAFullDisk(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		mem := disk.NewMem()
		mem.SetCapacity(smallDisk)
		n := openTest(t, "", func(o *Options) { o.Dir, o.Disk = "", mem })
		mustCreate(t, openSession(t, n, "test"), "old", fs.Committed)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if err := mem.Remove("ballast"); err != nil {
			t.Fatal(err)
		}
		mem.SetForeign(smallDisk)
		followAdvice := messages(func(text string) {
			if strings.Contains(text, "is full") && strings.Contains(text, "free some space") {
				mem.SetForeign(0)
			}
		})
		n = openTest(t, "", func(o *Options) { o.Dir, o.Disk, o.Logger = "", mem, slog.New(followAdvice) })
		defer n.Close()
		mustCreate(t, openSession(t, n, "test"), "new", fs.Committed)
	})
}
