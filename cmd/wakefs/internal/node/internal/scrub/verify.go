package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
)

// Calls between nodes.
const (
	VerifyCall = "meta.verify"
	DigestCall = "meta.digest"
	ResyncCall = "meta.resync"
)

const (
	// maxProblems bounds the violations that a verdict describes.
	maxProblems = 100
	verifyRetry = 50 * time.Millisecond
	// verifyTimeout bounds the wait for a leader, and for a member to reach the index.
	verifyTimeout = time.Minute
	// unreachableAfter is how long a member may be silent before it counts as unreachable.
	unreachableAfter = 5 * time.Second
)

// A Verdict is the outcome of a verification.
type Verdict struct {
	admin.MetadataCheck
	Problems []string `json:"problems"`
}

// Verify has the leader check the invariants of its replica and compare the digests of all
// replicas. It retries during an election.
func (sc *Scrubber) Verify(ctx context.Context, q admin.CheckRequest) (Verdict, error) {
	for deadline := time.Now().Add(verifyTimeout); ; {
		v, err := sc.verifyAtLeader(ctx, q)
		kind := fs.KindOf(err)
		if kind != fs.KindUnavailable && kind != fs.KindNotLeader || time.Now().After(deadline) {
			return v, err
		}
		if fs.Sleep(ctx, verifyRetry) != nil {
			return v, err
		}
	}
}

func (sc *Scrubber) verifyAtLeader(ctx context.Context, q admin.CheckRequest) (Verdict, error) {
	if sc.meta.Leads() {
		return sc.VerifyAsLeader(ctx, q)
	}
	st, err := sc.session.Status(ctx)
	if err != nil {
		return Verdict{}, err
	}
	leader := sc.replicaOf(st.Leader)
	if leader.addr == "" {
		return Verdict{}, fs.Errorf("verify metadata", fs.KindUnavailable, "", "no leader is known; try again")
	}
	return peers.Call[Verdict](ctx, sc.peers, leader.addr, VerifyCall, q)
}

// replica is a member of the raft group during a verification.
type replica struct {
	member     string // raft server name
	name, addr string // of its node
	digest     string // empty if unknown
}

func (sc *Scrubber) replicaOf(member string) *replica {
	for _, o := range sc.peers.Nodes() {
		if o.Meta == member && member != "" {
			return &replica{member: member, name: sc.peers.DisplayName(o.ID, o.Name, o.Addr), addr: o.Addr}
		}
	}
	if member == sc.meta.Name() {
		return &replica{member: member, name: wire.HostName()}
	}
	return &replica{member: member, name: member}
}

func (sc *Scrubber) VerifyAsLeader(ctx context.Context, q admin.CheckRequest) (v Verdict, err error) {
	sc.verifying.Lock()
	defer sc.verifying.Unlock()
	replicas, err := sc.collectDigests(ctx)
	if err != nil {
		return v, err
	}
	trusted, majority := trustedDigest(replicas)
	// A repair is computed from the leader's replica and applied to all.
	found, err := sc.meta.Check(ctx, q.Repair && replicas[0].digest == trusted)
	if err != nil {
		return v, err
	}
	v.Violations, v.Repaired = found.Found, found.Found-min(found.Left, found.Found)
	// the leader last, because its resync gives up leadership
	for _, r := range slices.Backward(replicas) {
		switch r.digest {
		case trusted:
			v.Equal = append(v.Equal, r.name)
		case "":
			v.Unchecked = append(v.Unchecked, r.name)
		default:
			v.Different = append(v.Different, r.name)
			outcome := "it is kept, because the leader's replica is damaged and no majority agrees"
			if majority || found.Left == 0 {
				outcome = sc.resync(ctx, r)
			}
			sc.log.Error("a node's metadata differs from the other replicas", "node", r.name, "outcome", outcome)
			v.Problems = append(v.Problems, fmt.Sprintf("the metadata on %s differs: %s", r.name, outcome))
		}
	}
	v.Problems = append(v.Problems, found.Problems[:min(len(found.Problems), maxProblems)]...)
	if found.Left > 0 {
		sc.log.Error("the metadata is inconsistent; run `wakefs fsck --repair`", "faults", found.Left,
			"first", found.Problems[0])
	}
	sc.record(found.Left, len(v.Different))
	return v, nil
}

// collectDigests returns all members with their digests at one raft index, the leader first.
func (sc *Scrubber) collectDigests(ctx context.Context) ([]*replica, error) {
	self := sc.replicaOf(sc.meta.Name())
	replicas := []*replica{self}
	for _, m := range sc.meta.Members() {
		if m.Name != self.member {
			replicas = append(replicas, sc.replicaOf(m.Name))
		}
	}
	if len(replicas) == 1 {
		self.digest = "there is nothing to compare it with"
		return replicas, nil
	}
	mark, err := sc.meta.MarkDigest(ctx)
	if err != nil {
		return nil, err
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, r := range replicas[1:] {
		calls.Go(func() {
			var err error
			if r.digest, err = sc.digestOf(ctx, r, mark); err != nil {
				sc.log.Info("cannot compare a node's metadata", "node", r.name, "err", err)
			}
		})
	}
	if self.digest, err = sc.meta.DigestAt(ctx, mark); fs.KindOf(err) == fs.KindNotFound {
		// a new leader has replaced the mark
		err = fs.E("verify metadata", fs.KindUnavailable, "", err)
	}
	return replicas, err
}

// digestOf asks another member for its digest, retrying while it may still reach the mark.
func (sc *Scrubber) digestOf(ctx context.Context, r *replica, mark string) (string, error) {
	responsive := func(m meta.Member) bool { return m.Name == r.member && time.Since(m.Heard) < unreachableAfter }
	for began := time.Now(); r.addr != ""; {
		sum, err := peers.Call[string](ctx, sc.peers, r.addr, DigestCall, mark)
		kind := fs.KindOf(err)
		if kind != fs.KindNotFound && kind != fs.KindUnavailable || time.Since(began) > verifyTimeout {
			return sum, err
		}
		if kind == fs.KindUnavailable && !slices.ContainsFunc(sc.meta.Members(), responsive) {
			return "", err
		}
		if err := fs.Sleep(ctx, verifyRetry); err != nil {
			return "", err
		}
	}
	return "", errors.New("its address is unknown")
}

// trustedDigest returns the most frequent digest, and whether it is strictly the most frequent. In
// a tie the earliest wins, which favors the leader, whose state users have seen.
func trustedDigest(replicas []*replica) (digest string, majority bool) {
	count := map[string]int{}
	for _, r := range replicas {
		if r.digest != "" {
			count[r.digest]++
		}
	}
	for _, r := range replicas {
		if count[r.digest] > count[digest] {
			digest, majority = r.digest, true
		} else if r.digest != digest && count[r.digest] == count[digest] {
			majority = false
		}
	}
	return digest, majority
}

// resync has a member's replica replaced, and describes the outcome.
func (sc *Scrubber) resync(ctx context.Context, r *replica) string {
	var err error
	if r.member == sc.meta.Name() {
		err = sc.meta.Resync()
	} else {
		_, err = peers.Call[struct{}](ctx, sc.peers, r.addr, ResyncCall, struct{}{})
	}
	if err != nil {
		return "it cannot be replaced: " + err.Error()
	}
	return "a raft snapshot is replacing it; run `wakefs fsck` again to confirm"
}
