package console

import (
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestOffsiteLine(t *testing.T) {
	for want, o := range map[string]*admin.Offsite{
		"": {State: admin.OffsiteOff},
		"The off-site copy is locked, and gets no new points.": {State: admin.OffsiteLocked},
		"The off-site copy has no point yet; changes have waited for 30 s; 2.0 KiB not sent.": {
			State: admin.OffsiteOn, Waiting: 30, WaitingBytes: 2048,
		},
		"The newest off-site point is 5 min old, and has all changes.": {
			State: admin.OffsiteOn, Point: "p", PointAge: 300,
		},
		"The newest off-site point is 5 min old; changes have waited for 30 s.": {
			State: admin.OffsiteOn, Point: "p", PointAge: 300, Waiting: 30,
		},
		"Restored from an off-site point that is 5 min old. Changes are not copied off site.": {
			State: admin.OffsiteReadOnly, Point: "p", PointAge: 300,
		},
	} {
		if got := strings.ReplaceAll(describeOffsite(o), "\u00a0", " "); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// onlyInBucket returns the status of a cluster whose disks lack five stripes that the bucket has.
func onlyInBucket(o *admin.Offsite) *admin.Status {
	return &admin.Status{
		Leader: "a", Groups: []admin.Group{{Writable: true}}, Stripes: 9, Degraded: 5, OffsiteOnly: 5, Offsite: o,
	}
}

func TestRefillIsNotRepair(t *testing.T) {
	var r repairs
	for want, o := range map[repair]*admin.Offsite{
		{Text: "Refill from the off-site bucket: 5 stripes of 9 left.", Running: true}: {},

		{Text: "Only in the off-site bucket: 5 stripes of 9."}:             {Browse: true},
		{Text: "The refill of 5 stripes of 9 waits for 3 nodes."}:          {AwaitsNodes: 3},
		{Text: "The refill of 5 stripes of 9 has failed, and is retried."}: {RefillError: "refused"},
	} {
		if got := r.describe(onlyInBucket(o)); got != want {
			t.Errorf("%+v, want %+v", got, want)
		}
	}
	st := onlyInBucket(&admin.Offsite{Browse: true})
	st.Degraded += 2
	want := repair{Text: "Only in the off-site bucket: 5 stripes of 9. Repair: 2 stripes of 9 left.", Running: true}
	if got := r.describe(st); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestOnlyInTheBucketIsNotLost(t *testing.T) {
	st := onlyInBucket(nil)
	if got := meaningOf(st); !strings.HasPrefix(got, "Nothing is lost, but") {
		t.Error(got)
	}
	st.Lost = 1
	if got := meaningOf(st); got != "Some files have lost data." {
		t.Error(got)
	}
}
