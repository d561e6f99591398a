//go:build sim

package node

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func TestOffsiteSchedule(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.newSite(3)
		s.cfg.History = true
		c.must(s.start().set(newCopyAt(mainURL, 20*time.Second)))
		time.Sleep(5 * time.Second)
		s.write("/a")
		time.Sleep(5 * time.Second)
		if points := c.objects("points/"); len(points) != 1 {
			c.Fatalf("within the first interval, the points are %q", points)
		}
		time.Sleep(15 * time.Second)
		c.restored(1, OffsiteRestore{}).has("/a").stop()

		puts := c.bucket.puts.Load()
		time.Sleep(3 * time.Minute) // with an automatic snapshot, and a sweep
		s.has("/a")
		if st := s.reports(); c.bucket.puts.Load() != puts || st.Offsite.Waiting != 0 {
			c.Fatalf("%d PUTs while idle: %+v", c.bucket.puts.Load()-puts, st.Offsite)
		}

		c.bucket.disconnect()
		s.write("/b")
		time.Sleep(70 * time.Second)
		s.reports()
		s.stop() // a restart must not hide the outage
		s.start()
		time.Sleep(15 * time.Second)
		if st := s.reports(admin.ProblemOffsiteLate); st.Offsite.WaitingBytes != siteFile {
			c.Fatalf("during an outage: %+v", st.Offsite)
		}
		c.bucket.reconnect()
		time.Sleep(25 * time.Second)
		s.reports()
		c.restored(1, OffsiteRestore{}).has("/a", "/b")
	})
}

// TestOffsiteRetention replaces a file every other day.
func TestOffsiteRetention(t *testing.T) {
	runScenario(t, func(c *scenario) {
		const day = 24 * time.Hour
		s := c.copiedSite(time.Hour, "/stays", "/0")
		c.must(s.set(admin.OffsiteRequest{Keep: 3 * day, Prune: true}))
		fileIn := map[string]string{s.sync().Point: "/0"}
		slow := c.restored(1, OffsiteRestore{Browse: true})
		slow.stop()
		first, gone := c.objects("points/"), 0
		for i := 1; i <= 14; i++ {
			s.stop()
			c.skipped.Add(int64(2 * day))
			s.start().write(fmt.Sprint("/", i))
			s.remove(fmt.Sprint("/", i-1))
			fileIn[s.sync().Point] = fmt.Sprint("/", i)
			if !slices.Contains(first, c.objects("points/")[0]) {
				gone++
			}
			if gone == 4 { // six days after its point
				slow.start().has("/stays", "/0").stop()
			}
		}
		points, stored := c.objects("points/"), 0
		for _, name := range c.objects("") {
			stored += len(c.object(name))
		}
		if gone < 4 || len(points) > 5 || stored > 13*siteFile {
			c.Fatalf("%d bytes are kept for 16 files of %d, with the points %q", stored, siteFile, points)
		}
		for _, name := range points {
			name = strings.TrimPrefix(name, "points/")
			back := c.restored(1, OffsiteRestore{Point: name}).has("/stays")
			if file := fileIn[name]; file != "" {
				back.has(file)
			}
			back.stop()
		}
		if sent := c.bucket.bytes.Load(); sent > 18*siteFile {
			c.Fatalf("%d bytes were sent for them", sent)
		}

		s.stop()
		s.skew.Store(int64(3650 * day))
		s.start()
		time.Sleep(5 * time.Second)
		if now := c.objects("points/"); !slices.Contains(now, points[0]) {
			c.Fatalf("a wrong clock has left %q of %q", now, points)
		}
	})
}

func TestOffsiteRefusedDeletionStopsNoRound(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10 * time.Second)
		c.must(s.set(admin.OffsiteRequest{Keep: 10 * time.Second}))
		c.bucket.intercept(func(request string) error {
			if strings.HasPrefix(request, "delete") {
				return fs.KindPermission
			}
			return nil
		})
		for i := range 5 {
			s.write(fmt.Sprint("/", i))
			time.Sleep(12 * time.Second)
		}
		if st := s.reports(); !strings.Contains(st.Offsite.Error, "not deleted") {
			c.Errorf("the status is %+v", st.Offsite)
		}
		c.restored(1, OffsiteRestore{}).has("/4")
	})
}

func TestOffsiteTakeOver(t *testing.T) {
	runScenario(t, func(c *scenario) {
		old := c.copiedSite(time.Hour, "/a")
		earlier := old.sync().Point
		old.write("/b")
		later := old.sync().Point
		takeOver := admin.OffsiteRequest{Recovery: c.recovery, TakeOver: true}
		stranger := c.newSite(1).start()
		c.refused(stranger.set(takeOver), "another file system")
		c.refused(stranger.set(newCopyAt(mainURL, 0)), "another key")
		c.refused(c.restored(1, OffsiteRestore{Browse: true}).set(takeOver), "--browse")

		s, sent := c.restored(2, OffsiteRestore{Point: earlier}), c.bucket.bytes.Load()
		time.Sleep(10 * time.Second)
		_, err := s.trySync(false)
		c.refused(err, "--take-over")
		c.must(s.set(takeOver))
		s.write("/c")
		s.sync()
		if more := c.bucket.bytes.Load() - sent; more > siteFile*3/2 {
			c.Errorf("%d bytes were sent for one new file", more)
		}
		time.Sleep(5 * time.Second)
		puts := c.bucket.puts.Load()
		old.write("/d")
		_, err = old.trySync(false)
		c.refused(err, "has taken the off-site copy over")
		if c.bucket.puts.Load() != puts {
			c.Error("the old site has written to the bucket")
		}
		c.restored(1, OffsiteRestore{}).has("/a", "/c").cannotRead("/b")
		c.restored(1, OffsiteRestore{Point: later}).has("/a", "/b")
	})
}

func TestOffsiteDamage(t *testing.T) {
	for name, spoil := range map[string]func(own, other []byte) []byte{
		"missing":   func(_, _ []byte) []byte { return nil },
		"truncated": func(own, _ []byte) []byte { return own[:len(own)-1] },
		"altered":   func(own, _ []byte) []byte { return append(own[:len(own)-1], ^own[len(own)-1]) },
		"exchanged": func(_, other []byte) []byte { return other },
	} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(c *scenario) { damageAndRepair(c, spoil) })
		})
	}
}

func damageAndRepair(c *scenario, spoil func(own, other []byte) []byte) {
	s := c.copiedSite(time.Hour, "/a")
	s.write("/b")
	s.sync()
	time.Sleep(5 * time.Second)
	packs := c.objects("packs/") // the data and the metadata of each round
	intact := c.object(packs[0])
	c.replace(packs[0], spoil(bytes.Clone(intact), c.object(packs[2])))
	if v := c.verify(""); len(v.Problems) != 1 || !strings.Contains(v.Problems[0], packs[0]) || !slices.Equal(v.Files, []string{"/a"}) {
		c.Fatalf("with damage to %s, the verdict is %+v", packs[0], v)
	}
	back := c.restored(1, OffsiteRestore{})
	c.refused(back.cannotRead("/a"), packs[0])
	time.Sleep(10 * time.Second)
	back.has("/b").reports(admin.ProblemLost)

	c.replace(packs[3], spoil(c.object(packs[3]), c.object(packs[1])))
	_, err := (&OffsiteCopy{c.reader()}).Restore(c.Context(), &c.newSite(1).cfg, OffsiteRestore{})
	c.refused(err, packs[3])

	result, err := s.trySync(true)
	c.must(err)
	slices.Sort(result.Damaged)
	if !slices.Equal(result.Damaged, []string{packs[0], packs[3]}) {
		c.Errorf("sync --check names %q of %q", result.Damaged, packs)
	}
	c.restored(1, OffsiteRestore{}).has("/a", "/b").stop()

	c.replace(packs[0], intact) // as from an earlier version of the object
	time.Sleep(30 * time.Second)
	c.bucket.disconnect()
	back.has("/a").reports()
}

// TestOffsiteRepairsItself damages the copy of an idle file system.
func TestOffsiteRepairsItself(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/a")
		c.must(s.set(admin.OffsiteRequest{Keep: time.Minute}))
		for _, prefix := range []string{"packs/", "points/"} {
			time.Sleep(5 * time.Second)
			for _, name := range c.objects(prefix) {
				c.replace(name, nil)
			}
			time.Sleep(20 * time.Second)
			c.restored(1, OffsiteRestore{}).has("/a").stop()
		}
		c.replace("owner", []byte("altered"))
		c.replace("format", nil)
		c.restored(1, OffsiteRestore{}).has("/a").stop()
		time.Sleep(time.Minute)
		s.reports(admin.ProblemOffsiteLate)
		_, err := s.trySync(false)
		c.refused(err, "--take-over")
		c.must(s.set(admin.OffsiteRequest{TakeOver: true}))
		if v := c.verify(s.sync().Point); v.Damaged {
			c.Errorf("the verdict is %+v", v)
		}
	})
}

func TestOffsiteHealsBeyondParity(t *testing.T) {
	for _, lost := range []int{2, 3} {
		t.Run(fmt.Sprint(lost, "of3"), func(t *testing.T) {
			runScenario(t, func(c *scenario) { loseDisksAndHeal(c, lost) })
		})
	}
}

func loseDisksAndHeal(c *scenario, lost int) {
	s := c.copiedSite(time.Hour, "/sent")
	s.write("/unsent")
	s.stop()
	for _, path := range s.cfg.Disk[:lost] {
		s.insert(path, 8<<30) // large enough to retain dead stripes
	}
	s.cfg.KeepDeleted = time.Hour
	s.start().has("/sent")
	_, err := s.trySync(false)
	c.refused(err, "cannot be read") // the disks may come back
	s.stop()

	c.bucket.disconnect()
	s.cfg.Replace, s.cfg.Wipe = true, s.cfg.Disk[:lost]
	s.start()
	time.Sleep(15 * time.Second)
	if st := s.reports(admin.ProblemLost, admin.ProblemOffsiteOnly); st.Lost != 1 || st.OffsiteOnly != 1 {
		c.Errorf("%d stripes are lost, and %d only in the bucket", st.Lost, st.OffsiteOnly)
	}
	c.refused(s.node.offsite.Off(c.Context(), admin.OffsiteOffRequest{}), "only in the present bucket")
	c.refused(s.set(newCopyAt(otherURL, 0)), "only in the present bucket")
	c.bucket.reconnect()
	if result := s.sync(); result.Lost != 1 || !slices.Equal(c.verify("").Files, []string{"/unsent"}) {
		c.Errorf("the point is %+v: %+v", result, c.verify(""))
	}
	time.Sleep(30 * time.Second)
	c.bucket.disconnect()
	s.remove("/unsent")
	if st := s.has("/sent").reports(); st.Used < siteFile*3/2 {
		c.Errorf("the disks are said to hold %+v", st.Disks)
	}
}

// A stripe that is committed after its group has changed counts as missing until a repair looks.
func TestOffsiteSendsWhatOnlySeemsLost(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour)
		s.write("/a")
		a, err := s.node.front.Files().Resolve(c.Context(), "/a", true)
		c.must(err)
		_, extents, err := s.node.session.Extents(c.Context(), a.Ino, 0, 1)
		c.must(err)
		mark := &fs.Missing{Stripe: extents[0].Stripe, Set: 0b111}
		_, err = s.node.session.Propose(c.Context(), &fs.Tx{Ops: []fs.Op{mark}}, fs.Committed)
		c.must(err)
		if result := s.sync(); result.Lost != 0 {
			c.Errorf("the point is %+v", result)
		}
		s.stop()
		c.restored(1, OffsiteRestore{}).has("/a")
	})
}

// TestOffsiteHealsAfterFirstReplacement gives up only one of two failed disks.
func TestOffsiteHealsAfterFirstReplacement(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour, "/a")
		s.stop()
		s.cfg.KeepDeleted = time.Hour
		s.insert(s.cfg.Disk[0], 1<<30)
		s.insert(s.cfg.Disk[1], 1<<30)
		s.start()
		node := admin.Dial(admin.Socket(s.cfg.Data))
		defer node.Close()
		_, err := admin.Call[any](c.Context(), node, "disk.replace", admin.DiskRequest{Disk: "1", LoseFiles: true})
		c.must(err)
		time.Sleep(45 * time.Second)
		c.bucket.disconnect()
		s.has("/a")
	})
}

func TestOffsiteSyncResumesAfterRestart(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour)
		s.write("/a")
		c.bucket.disconnect()
		_, err := s.trySync(false)
		c.refused(err, "the link is down")
		s.stop()
		c.bucket.reconnect()
		s.start()
		time.Sleep(5 * time.Second)
		c.restored(1, OffsiteRestore{}).has("/a")
	})
}

// TestOffsiteInterruptedRestore cuts the power at each step of a restore. A node must then have
// all files, or refuse to start until the restore is repeated.
func TestOffsiteInterruptedRestore(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(time.Hour, "/a").stop()
		first, data, rng := c.newSite(0), disk.NewMem(), testkit.Rand(c.T)
		watched := disk.NewFaulty(data)
		var images []*disk.Mem
		watched.Add(disk.Fault{Op: disk.OpRename, Hook: func() { images = append(images, data.Crashed(rng)) }})
		disk.Simulate(first.cfg.Data, watched)
		_, err := (&OffsiteCopy{c.reader()}).Restore(c.Context(), &first.cfg, OffsiteRestore{})
		if err != nil || len(images) < 4 {
			c.Fatalf("%d steps, %v", len(images), err)
		}
		for _, image := range images {
			s := c.newSite(1)
			disk.Simulate(s.cfg.Data, image)
			c.refused(s.tryStart(), "has not finished")
			_, err := (&OffsiteCopy{c.reader()}).Restore(c.Context(), &s.cfg, OffsiteRestore{})
			c.must(err)
			s.start().has("/a").stop()
		}
		disk.Simulate(first.cfg.Data, data.Crashed(rng))
		first.start().has("/a")
	})
}

func TestOffsiteRefillWaits(t *testing.T) {
	runScenario(t, func(c *scenario) {
		c.copiedSite(time.Hour, "/a", "/b").stop()
		browsing, waiting := c.restored(1, OffsiteRestore{Browse: true}), c.restored(1, OffsiteRestore{Nodes: 2})
		time.Sleep(90 * time.Second)
		for _, s := range []*loneSite{browsing, waiting} {
			if st := s.has("/a").reports(admin.ProblemOffsiteOnly); st.Used != 0 || st.Lost+st.Unreadable != 0 {
				c.Errorf("%s has the status %+v", s.cfg.Data, st)
			}
		}
		c.must(waiting.set(admin.OffsiteRequest{Nodes: 1}))
		time.Sleep(40 * time.Second)
		c.bucket.disconnect()
		waiting.has("/a", "/b").reports()
		c.refused(browsing.cannotRead("/b"), "the link is down")
		c.must(browsing.node.offsite.Off(c.Context(), admin.OffsiteOffRequest{Force: true}))
		browsing.reports(admin.ProblemLost)
	})
}

func TestOffsiteOffAndElsewhere(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/a")
		c.must(s.node.offsite.Off(c.Context(), admin.OffsiteOffRequest{}))
		c.bucket.intercept(func(request string) error {
			c.Errorf("%s, although the copy is off", request)
			return nil
		})
		s.write("/b")
		time.Sleep(time.Minute)
		s.reports()
		c.bucket.reconnect()
		c.must(s.set(admin.OffsiteRequest{Recovery: c.recovery}))
		s.sync()
		if st := s.reports(); st.Offsite.Every != 10 {
			c.Errorf("the settings have become %+v", st.Offsite)
		}
		if sent := c.bucket.bytes.Load(); sent > siteFile*5/2 {
			c.Errorf("%d bytes were sent for two files", sent)
		}
		c.must(s.set(newCopyAt(otherURL, 0)))
		c.bucket.disconnect()
		if result := s.sync(); len(result.Damaged) > 0 {
			c.Errorf("a new copy has the damage %q", result.Damaged)
		}
		c.restored(1, OffsiteRestore{}).has("/a", "/b")
	})
}

// TestOffsiteWithOlderMetadata restores a backup that lacks the cluster's keys, and has locations
// in packs that are gone.
func TestOffsiteWithOlderMetadata(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour, "/a")
		var backup bytes.Buffer
		c.must(s.node.meta.Backup(c.Context(), &backup))
		c.replace(c.objects("packs/")[0], nil)
		s.write("/b")
		s.sync()
		later := s.sync().Point
		s.stop()
		s.insert(s.cfg.Data, 1<<30)
		c.must(Restore(&s.cfg, 0, "-", &backup, io.Discard))
		s.start().write("/c")
		s.reports(admin.ProblemOffsiteLate)
		c.must(s.set(admin.OffsiteRequest{Recovery: c.recovery}))
		s.sync()
		c.restored(1, OffsiteRestore{}).has("/a", "/c").cannotRead("/b")
		c.restored(1, OffsiteRestore{Point: later}).has("/a", "/b")
	})
}

// lateFile takes more than one pack.
const lateFile = 16 << 20

// syncWithLateFile makes a point whose cut has /late, and calls meanwhile before all of that file
// has been read.
func (s *loneSite) syncWithLateFile(meanwhile func()) error {
	s.write("/early")
	steps := []func(){
		func() {
			s.must(s.node.front.Files().WriteFile(s.Context(), &fs.Cred{}, "/late", noiseOf("", lateFile), 0o644))
		},
		meanwhile,
	}
	s.bucket.intercept(func(request string) error {
		if strings.HasPrefix(request, "put packs/") && len(steps) > 0 {
			steps[0]()
			steps = steps[1:]
		}
		return nil
	})
	_, err := s.trySync(false)
	return err
}

func TestOffsiteHoldsLateStripes(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour)
		c.must(s.syncWithLateFile(func() { s.remove("/late") }))
		got, err := readFile(c.Context(), c.restored(1, OffsiteRestore{Browse: true}).node.front.Files(), "/late")
		if err != nil || !bytes.Equal(got, noiseOf("", lateFile)) {
			c.Errorf("the point has %d bytes that differ, %v", len(got), err)
		}
		time.Sleep(5 * time.Second)
		if st := s.reports(); st.Dead > 0 {
			c.Errorf("%d dead stripes outlast the round", st.Dead)
		}
	})
}

func TestOffsiteHoldGivesWayToWriters(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.newSite(1)
		s.insert(s.cfg.Disk[0], 96<<20)
		c.must(s.start().set(newCopyAt(mainURL, time.Hour)))
		s.sync()
		free := s.reports().Free
		err := s.syncWithLateFile(func() {
			s.remove("/late")
			c.must(s.node.front.Files().WriteFile(c.Context(), &fs.Cred{}, "/fill", bytes.Repeat([]byte{1}, int(free-1<<20)), 0o644))
		})
		c.refused(err, "deleted before it was sent")
		s.remove("/fill")
		s.sync()
		c.restored(1, OffsiteRestore{}).has("/early")
	})
}
