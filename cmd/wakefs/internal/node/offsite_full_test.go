//go:build sim

package node

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// stored returns the bytes in the main bucket.
func (c *scenario) stored() (bytes int) {
	for _, name := range c.objects("") {
		bytes += len(c.object(name))
	}
	return bytes
}

// limitBucket refuses uploads while the main bucket has more than some bytes.
func (c *scenario) limitBucket(bytes int) {
	c.bucket.intercept(func(request string) error {
		if strings.HasPrefix(request, "put") && c.stored() > bytes {
			return fs.Errorf("put", fs.KindNoSpace, "", "the bucket is full")
		}
		return nil
	})
}

func TestOffsiteFullBucketDropsFailedUpload(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.newSite(1).start()
		c.limitBucket(siteFile * 5 / 2)
		for range 2 { // before the first point, and after it
			s.write("/x", "/y", "/z")
			c.must(s.set(newCopyAt(mainURL, 10*time.Second)))
			_, err := s.trySync(false)
			c.refused(err, "is full")
			s.remove("/x")
			s.remove("/y")
			s.remove("/z")
			s.write("/a")
			time.Sleep(25 * time.Second)
			s.reports()
			c.restored(1, OffsiteRestore{}).has("/a").stop()
		}
		for _, name := range c.objects("points/") {
			if v := c.verify(strings.TrimPrefix(name, "points/")); v.Damaged {
				c.Errorf("the verdict is %+v", v)
			}
		}
	})
}

// TestOffsiteFullBucketEndsGrace has data that only an expired point needed. It must stay for a
// week, and then go, although no new point shows that time has passed.
func TestOffsiteFullBucketEndsGrace(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.newSite(1).start()
		s.write("/x", "/y")
		q := newCopyAt(mainURL, 10*time.Second)
		q.Keep = q.Every
		c.must(s.set(q))
		s.sync()
		slow := c.restored(1, OffsiteRestore{Browse: true})
		s.remove("/x")
		s.remove("/y")
		s.pointsOverTime(time.Minute)
		c.limitBucket(2 * siteFile)
		s.write("/a")
		time.Sleep(45 * time.Second)
		s.reports(admin.ProblemOffsiteLate)
		slow.has("/x", "/y").stop()

		c.skipped.Add(int64(8 * 24 * time.Hour))
		time.Sleep(25 * time.Second)
		c.restored(1, OffsiteRestore{}).has("/a")
	})
}

// TestOffsiteFullBucketSparesDelayedPoint has a point that no listing shows for a while.
func TestOffsiteFullBucketSparesDelayedPoint(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/a")
		s.write("/b")
		name := "points/" + s.sync().Point
		point := c.object(name)
		c.replace(name, nil)
		c.limitBucket(0)
		s.remove("/b")
		s.stop()
		s.start()
		time.Sleep(25 * time.Second)
		c.replace(name, point)
		c.restored(1, OffsiteRestore{}).has("/a", "/b")
	})
}

// failUpload leaves a pack in the bucket that has only a deleted file, and that no point names. The
// bucket is down afterwards.
func (s *loneSite) failUpload() {
	s.limitBucket(s.stored() + siteFile/2)
	s.write("/accident")
	_, err := s.trySync(false)
	s.refused(err, "is full")

	s.bucket.intercept(func(string) error { return fs.Errorf("", fs.KindUnavailable, "", "the bucket is down") })
	s.remove("/accident")
}

// TestOffsiteFullBucketDropsUploadBeforePoint has points that still fit after the failed upload.
func TestOffsiteFullBucketDropsUploadBeforePoint(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(10*time.Second, "/a")
		s.failUpload()
		c.limitBucket(math.MaxInt)
		s.sync()
		s.sync()
		s.stop()
		s.start()

		c.limitBucket(c.stored() - 1)
		s.must(s.node.front.Files().WriteFile(c.Context(), &fs.Cred{}, "/small", nil, 0o644))
		time.Sleep(25 * time.Second)
		s.sync()
		for _, name := range c.objects("points/") {
			if v := c.verify(strings.TrimPrefix(name, "points/")); v.Damaged {
				c.Errorf("the verdict is %+v", v)
			}
		}
	})
}

// TestOffsiteFullBucketAmidSyncs asks for points more often than the writer retries.
func TestOffsiteFullBucketAmidSyncs(t *testing.T) {
	runScenario(t, func(c *scenario) {
		s := c.copiedSite(time.Hour, "/a")
		s.failUpload()
		c.limitBucket(c.stored() - 1)
		_, err := s.trySync(false)
		c.refused(err, "is full")
		time.Sleep(4 * time.Second)
		s.sync()
	})
}
