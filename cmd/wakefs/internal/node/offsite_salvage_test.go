//go:build sim

package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// writeAt changes a part of a file, in a commit of its own.
func (s *loneSite) writeAt(name string, off int, data []byte) {
	s.Helper()
	h, _, err := s.node.front.Files().Open(s.Context(), &fs.Cred{}, s.inodeOf(name), client.Write)
	s.must(err)
	s.must(h.WriteAt(s.Context(), data, int64(off), false))
	s.must(h.Flush(s.Context()))
	s.must(h.Release(s.Context()))
}

func (s *loneSite) inodeOf(name string) fs.Ino {
	s.Helper()
	a, err := s.node.front.Files().Resolve(s.Context(), name, true)
	s.must(err)
	return a.Ino
}

// writeFragmented is write in small pieces, of which some are inline and some in stripes.
func (s *loneSite) writeFragmented(name string) {
	const small, both = 5 << 10, 30 << 10
	s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, name, nil, 0o644))
	data := noiseOf(name, siteFile)
	for off := 0; off < siteFile; off += both {
		s.writeAt(name, off, data[off:off+small])
		s.writeAt(name, off+small, data[off+small:off+both])
	}
}

// compact moves a fragmented file into one new stripe.
func (s *loneSite) compact(name string) {
	s.Helper()
	janitor := s.node.janitor.Load()
	before := janitor.Counts().Compacted
	s.must(janitor.Compact(s.Context(), s.inodeOf(name)))
	if janitor.Counts().Compacted != before+1 {
		s.Fatalf("%s was not compacted", name)
	}
}

func (s *loneSite) holds(name string, want []byte) {
	s.Helper()
	got, err := readFile(s.Context(), s.node.front.Files(), name)
	if err != nil || !bytes.Equal(got, want) {
		s.Fatalf("%s on %s: %d bytes that differ, %v", name, s.cfg.Data, len(got), err)
	}
}

// failDisks restarts a site with two of its three disks empty.
func (s *loneSite) failDisks() {
	s.stop()
	s.insert(s.cfg.Disk[0], 8<<30)
	s.insert(s.cfg.Disk[1], 8<<30)
	s.start()
}

// replaceDisks gives up the disks that failDisks has emptied.
func (s *loneSite) replaceDisks() {
	s.stop()
	s.cfg.Replace = true
	s.cfg.Wipe = s.cfg.Disk[:2]
	s.start()
}

// TestOffsiteSalvagesMovedData loses the disks after compaction and packing have moved data that
// the newest point has. One of the packed files has changed, and must not get its old content.
func TestOffsiteSalvagesMovedData(t *testing.T) {
	for _, history := range []bool{false, true} {
		t.Run(fmt.Sprint("history=", history), func(t *testing.T) {
			runScenario(t, func(c *scenario) { loseMovedData(c, history) })
		})
	}
}

func loseMovedData(c *scenario, history bool) {
	s := c.newSite(3)
	s.cfg.History = history
	s.start().writeFragmented("/log")
	var small []fs.Ino
	for _, name := range []string{"/first", "/changed", "/last"} {
		c.must(s.node.front.Files().WriteFile(c.Context(), &fs.Cred{}, name, noiseOf(name, 9000), 0o644))
		small = append(small, s.inodeOf(name))
	}
	c.must(s.set(newCopyAt(mainURL, time.Hour)))
	s.sync()
	s.compact("/log")
	s.writeAt("/changed", 0, noiseOf("other", 9000))
	_, err := s.node.janitor.Load().Pack(c.Context(), small, 0)
	c.must(err)
	check := func(s *loneSite) {
		c.Helper()
		s.has("/log")
		s.holds("/first", noiseOf("/first", 9000))
		s.holds("/last", noiseOf("/last", 9000))
		s.cannotRead("/changed")
	}
	s.failDisks()
	check(s)
	node := admin.Dial(admin.Socket(s.cfg.Data))
	defer node.Close()
	var report admin.CheckReport
	c.must(admin.Lines(c.Context(), node, "fsck", admin.CheckRequest{}, func(line []byte) error {
		return json.Unmarshal(line, &report)
	}))
	if slices.Contains(report.Files, "/log") || !slices.Contains(report.Files, "/changed") {
		c.Errorf("fsck calls %q lost", report.Files)
	}

	// No point may record the loss while the one before cannot be read.
	c.bucket.intercept(func(request string) error {
		if strings.HasPrefix(request, "get packs/") {
			return errLinkDown
		}
		return nil
	})
	s.replaceDisks()
	time.Sleep(20 * time.Second)
	_, err = s.trySync(false)
	c.refused(err, "the link is down")
	c.bucket.reconnect()
	if v := c.verify(s.sync().Point); !slices.Equal(v.Files, []string{"/changed"}) {
		c.Errorf("the verdict is %+v", v)
	}
	check(c.restored(1, OffsiteRestore{Browse: true}))
	c.bucket.disconnect()
	check(s)
}

// TestOffsiteSalvagesWithoutRound has moved data in a file that has grown since, and in one that
// only a snapshot has. The site is a restored one, which makes no points.
func TestOffsiteSalvagesWithoutRound(t *testing.T) {
	runScenario(t, func(c *scenario) {
		old := c.newSite(1)
		old.cfg.History = true
		old.start().writeFragmented("/grown")
		old.writeFragmented("/deleted")
		c.must(old.set(newCopyAt(mainURL, time.Hour)))
		old.sync()
		old.stop()

		s := c.restored(3, OffsiteRestore{})
		time.Sleep(5 * time.Second)
		s.compact("/grown")
		s.compact("/deleted")
		s.writeAt("/grown", siteFile, []byte("inline"))
		s.call("snapshot.create", admin.SnapshotRequest{Name: []byte("s")})
		s.remove("/deleted")
		s.failDisks()
		s.replaceDisks()
		time.Sleep(45 * time.Second)
		c.bucket.disconnect()
		s.holds("/grown", append(noiseOf("/grown", siteFile), "inline"...))
		s.holds("/.past/s/deleted", noiseOf("/deleted", siteFile))
		s.reports()
	})
}
