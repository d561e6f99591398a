//go:build sim

package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite/repo"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// offsiteKeeper is the operator of the off-site copy, which every third seed has. The bucket has
// faults of its own (sim_offsite_bucket_test.go). After the cluster's final check, one more point
// is made while the cleaner moves its data (sim_offsite_cleaner_test.go), and weeks pass. Then the
// site is gone. Its points are restored (sim_offsite_drill_test.go), also from damaged objects
// (sim_offsite_damage_test.go), and compared (sim_offsite_compare_test.go) with what the users have
// done (sim_offsite_ledger_test.go). A clone of it must not write (sim_offsite_clone_test.go).
type offsiteKeeper struct {
	operator
	bucket   *faultyBucket
	witness  *witness
	recovery admin.Recovery
	quick    bool // restore fewer points that are no longer kept
	stop     func()
}

// hasOffsiteCopy leaves out two of the quick seeds, because a copy adds about five seconds of CPU
// time. Seed 3 also runs under the race detector, and seed 18 is among the longest.
func hasOffsiteCopy(seed uint64) bool { return seed%3 == 0 && seed != 3 && seed != 18 }

func newOffsiteKeeper(s *simulation, seed uint64) *offsiteKeeper {
	rng := rand.New(rand.NewPCG(seed, 1))
	k := &offsiteKeeper{operator: operator{s, rng}, quick: seed <= quickSeeds}
	k.recovery = admin.Recovery{
		URL: "http://127.0.0.1/bucket/site", KeyID: "the ID of the key", Secret: "the secret of the key",
		Key: noiseOf("key", repo.KeySize),
	}
	k.witness = newWitness(s, k.recovery)
	k.bucket = newFaultyBucket(split(rng), k.witness)
	return k
}

// start turns the copy on. It asks for points and harms the bucket until stop is called.
func (k *offsiteKeeper) start() {
	faults := split(k.rng)
	own := operator{k.simulation, split(k.rng)}
	q := admin.OffsiteRequest{Recovery: k.recovery, Every: pick(k.rng, 10*time.Second, 30*time.Second)}
	q.Keep = 2 * q.Every
	k.stop = k.spawn(func(done <-chan struct{}) {
		own.setOffsite(q)
		defer k.spawn(func(done <-chan struct{}) { k.harmBucket(faults, done) })()
		for left := 8; left > 0 && sleepUnless(done, upTo(own.rng, time.Minute)); left-- {
			k.stir(own.rng)
			if _, err := k.trySync(k.anyNode(own.rng), own.rng.IntN(4) == 0); err != nil {
				k.logf("offsite sync failed: %v", err)
			}
		}
		<-done
	})
}

// sleepUnless reports whether the time has passed before done was closed.
func sleepUnless(done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return false
	case <-time.After(d):
		return true
	}
}

func (o operator) setOffsite(q admin.OffsiteRequest) {
	if _, accepted := ask[admin.Recovery](o, "offsite.set", q); !accepted {
		o.fatalf("the settings of the off-site copy are refused")
	}
	o.logf("the off-site copy makes a point every %v, and keeps it for %v", q.Every, q.Keep)
}

// harmBucket gives the bucket one fault after the other. They are not in the log of faults, because
// they excuse no error and no delay of a user.
func (k *offsiteKeeper) harmBucket(rng *rand.Rand, done <-chan struct{}) {
	for sleepUnless(done, upTo(rng, 30*time.Second)) {
		condition := pick(rng, bucketDown, bucketStalled, bucketFull, bucketSlow, bucketSlow, bucketFlaky, bucketFlaky)
		length := upTo(rng, pick(rng, 20*time.Second, 45*time.Second, 150*time.Second))
		if k.awaitsHealth() {
			continue
		}
		k.logf("the bucket is %s for %v", condition, length.Round(time.Millisecond))
		k.bucket.set(condition)
		for length > 0 && !k.awaitsHealth() && sleepUnless(done, min(length, time.Second)) {
			length -= time.Second
		}
		k.bucket.set(bucketHealthy)
		k.logf("the bucket's fault has ended")
	}
}

// awaitsHealth reports whether a chore needs a healthy cluster, and so a copy that is not late.
func (s *simulation) awaitsHealth() bool {
	if !s.calm.TryRLock() {
		return true
	}
	s.calm.RUnlock()
	return false
}

// trySync runs `wakefs offsite sync` on a node, which may be nil, and returns the point.
func (k *offsiteKeeper) trySync(p *process, check bool) (string, error) {
	if p == nil {
		return "", errors.New("no node is running")
	}
	c := admin.Dial(admin.Socket(p.dir))
	defer c.Close()
	ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
	defer cancel()
	asked := time.Now()
	var r admin.OffsiteSync
	err := admin.Lines(ctx, c, "offsite.sync", admin.OffsiteSyncRequest{Check: check}, func(line []byte) error {
		return json.Unmarshal(line, &r)
	})
	if err != nil {
		return "", err
	}
	if len(r.Damaged) > 0 {
		k.fatalf("offsite sync reports damage to %q, which nothing has touched", r.Damaged)
	}
	k.witness.synced(r.Point, asked)
	return r.Point, nil
}

// sync makes a point while there are no faults, so the first attempt must succeed.
func (k *offsiteKeeper) sync(check bool) string {
	point, err := k.trySync(k.anyNode(k.rng), check)
	k.must("offsite sync without any fault", err)
	return point
}

// finish makes the last points on a healthy cluster. It returns the checks for when that is gone.
func (k *offsiteKeeper) finish() (afterFire func()) {
	k.bucket.late.Wait()
	newest := k.syncWhileCleaning()
	k.fetchMovedFile()
	runClone := k.cloneLeader()
	before := k.bucket.clone()
	k.letWeeksPass()
	after := k.bucket.clone()
	return func() {
		runClone(after)
		site := drillSite{k, k.net.newAddress()}
		site.restoreAll(before, newest)
		for _, point := range after.points() {
			site.browse(after, point)
		}
		k.logf("off-site counts: %s", k.witness.summary())
	}
}

// letWeeksPass advances all clocks until packs are deleted, at first by requests that may fail.
func (k *offsiteKeeper) letWeeksPass() {
	const step = 8 * 24 * time.Hour
	// New settings make the leader prune at once.
	q := admin.OffsiteRequest{Every: time.Hour, Keep: time.Hour}
	for _, condition := range []bucketCondition{bucketHealthy, bucketHealthy, bucketFlakyDeletes, bucketHealthy} {
		k.bucket.skew.Add(int64(step))
		for _, x := range k.allMachines() {
			x.skew.Add(int64(step))
		}
		k.bucket.set(condition)
		k.setOffsite(q)
		k.awaitIdleCopy()
	}
	k.bucket.late.Wait()
	k.sync(true)
	if st := k.awaitIdleCopy(); st.Error != "" || st.Late || st.State != admin.OffsiteOn {
		k.fatalf("the off-site copy is not healthy: %+v", st)
	}
	if k.witness.count("packs deleted", 0) == 0 {
		k.fatalf("no pack was deleted in a month")
	}
}

// awaitIdleCopy waits until the leader has made a point since the clocks were last advanced, and
// has finished its work.
func (k *offsiteKeeper) awaitIdleCopy() (st admin.Offsite) {
	k.until("the off-site copy is idle", func() error {
		st, _ = ask[admin.Offsite](k.operator, "offsite.status", struct{}{})
		if st.Progress != nil || st.PointAge > time.Hour.Seconds() {
			return fmt.Errorf("it is %+v", st)
		}
		return nil
	})
	return st
}
