package stripe

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A process without disks would send each stripe with its parity: 1.5 bytes for each byte with 2+1.
// Instead it hands the data to a node of the group, the relay, which encodes and stores it.
//
// The relay makes one attempt, by the rules of put. After any failure the writer stores the stripe
// itself, so all handling of outages and full disks stays in one place. It takes a new ID for that,
// because the relay may still be at work. A relay deletes nothing, since the ID is only the
// caller's word; the sweep collects what a failed attempt leaves.

const (
	// minRelayed is the size from which the parity takes longer to send than the extra hop, in bytes.
	minRelayed = 256 << 10
	// maxRelayed limits the stripes that a node holds for others. They must leave most of the wire
	// server's memory to the shards that other relays wait for.
	maxRelayed = 16
	// A writer gives up on a relay whose connections have been idle for relaySilence.
	relaySilence = 1500 * time.Millisecond
	relayCheck   = 250 * time.Millisecond
)

// relayState is what a writer knows of one node as a relay.
type relayState struct {
	backoff
	works atomic.Bool // its last request has succeeded
}

type relay struct {
	fs.StripeRelay
	*relayState
	store fs.ShardStore
}

// UseRelays makes Write hand large stripes to nodes. newID returns an unused stripe ID. Call it
// before any write.
func (s *Store) UseRelays(newID func(context.Context) (fs.StripeID, error)) { s.newID = newID }

// writeLarge is Write for a stripe that a relay may encode.
func (s *Store) writeLarge(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	fast, end := s.uplink.begin()
	sent := 0
	defer func() { end(sent) }()
	if !fast {
		var relayed bool
		st, relayed, busy, err = s.writeThroughRelay(ctx, id, owner, data)
		if relayed {
			sent = len(data)
		}
		if relayed || err != nil {
			return st, busy, err
		}
		id = st.ID
	}
	st, straggles, err := s.writeShards(ctx, id, owner, data)
	if err == nil {
		sent = s.storedBytes(&st)
	}
	return st, busy || straggles, err
}

// storedBytes returns the size of the shards that a stripe has.
func (s *Store) storedBytes(st *fs.Stripe) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	pg, known := s.mu.byID[st.PG]
	if !known {
		return 0
	}
	return (len(pg.Members) - bits.OnesCount32(st.Missing)) * pg.Scheme.ShardLen(int(st.Len))
}

// writeThroughRelay tries to store a stripe through a relay. If that does not happen, ok is false,
// and st has the ID under which the caller must store it.
func (s *Store) writeThroughRelay(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, ok, busy bool, err error) {
	st.ID = id
	if fs.MayUseReserve(ctx) || len(s.recentlyFull()) > 0 {
		return st, false, false, nil
	}
	pg, done, ok := s.pick(len(data), false, false, nil, newData)
	if !ok {
		return st, false, false, nil
	}
	defer done()
	r, ok := s.pickRelay(&pg)
	if !ok {
		return st, false, false, nil
	}
	st = fs.Stripe{ID: id, PG: pg.ID, Len: uint32(len(data)), WrittenTo: pg.Fingerprint()}
	st.Missing, busy, err = s.handOver(ctx, r, st, owner, data)
	if ctx.Err() != nil {
		return fs.Stripe{}, false, busy, ctx.Err()
	}
	r.works.Store(err == nil)
	if err != nil {
		r.fail(time.Now())
		id, err = s.newID(ctx)
		return fs.Stripe{ID: id}, false, busy, err
	}
	r.reset()
	var failed []fs.ServerStatus
	for i, member := range pg.Members {
		if st.Missing&(1<<i) != 0 {
			failed = append(failed, fs.ServerStatus{ID: member})
		}
	}
	s.recordWrite(pg.Members, failed)
	if len(failed) > 0 {
		s.cfg.Degraded(id)
	}
	return st, true, false, nil
}

// pickRelay chooses among the nodes of a group at random, so that they share the work.
func (s *Store) pickRelay(pg *fs.PG) (relay, bool) {
	if pg.Scheme.M == 0 {
		return relay{}, false
	}
	for _, i := range rand.Perm(len(pg.Members)) {
		store, err := s.cfg.Servers.Server(pg.Members[i])
		if err != nil {
			continue
		}
		if far, ok := store.(remoteStore); ok {
			store = far.ShardStore
		}
		node, ok := store.(fs.StripeRelay)
		if !ok {
			continue
		}
		machine, _ := Carried(store)
		known, _ := s.relays.LoadOrStore(machine, new(relayState))
		if state := known.(*relayState); !state.active(time.Now()) {
			return relay{node, state, store}, true
		}
	}
	return relay{}, false
}

// handOver sends a stripe to a relay, and waits for as long as the connections to that make
// progress. If busy is true, the request may still read the data.
func (s *Store) handOver(
	ctx context.Context, r relay, st fs.Stripe, owner fs.Owner, data []byte,
) (missing uint32, busy bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var result struct {
		missing uint32
		err     error
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if !r.works.Load() { // a stalled node is not sent the data in vain
			_, result.err = r.PutStripe(ctx, st, owner, nil)
		}
		if result.err == nil {
			result.missing, result.err = r.PutStripe(ctx, st, owner, data)
		}
	}()
	if err := awaitRelay(ctx, r.store, len(data), ended); err != nil {
		s.stragglers.Store(ended, nil)
		go func() {
			<-ended
			s.stragglers.Delete(ended)
		}()
		return 0, true, err
	}
	return result.missing, false, result.err
}

// awaitRelay waits until a request with size bytes has ended, or its node seems stuck.
func awaitRelay(ctx context.Context, node fs.ShardStore, size int, ended <-chan struct{}) error {
	check := time.NewTicker(relayCheck)
	defer check.Stop()
	_, last := Carried(node)
	limit := last + maxTrafficFactor*uint64(max(size, fs.MaxStripe))
	for idle := time.Duration(0); idle < relaySilence; {
		select {
		case <-ended:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-check.C:
		}
		_, carried := Carried(node)
		idle += relayCheck
		if carried > last+uint64(minRate*relayCheck.Seconds()) && carried < limit {
			idle = 0
		}
		last = carried
	}
	return fs.Errorf("store stripe", fs.KindUnavailable, "", "the node that was to encode it does not respond")
}

// LimitRelayed replaces maxRelayed. Call it before any stripe is relayed.
func (s *Store) LimitRelayed(stripes int) { s.relayed = make(chan struct{}, stripes) }

// admitRelayed counts a stripe that the node holds for another machine, unless there are too many.
func (s *Store) admitRelayed() (release func(busy bool), err error) {
	select {
	case s.relayed <- struct{}{}:
	default:
		return nil, fs.Errorf("relay stripe", fs.KindUnavailable, "", "this node encodes too many stripes already")
	}
	return func(busy bool) {
		if busy {
			s.AfterStragglers(func() { <-s.relayed })
		} else {
			<-s.relayed
		}
	}, nil
}

// Relay is the node's side of fs.StripeRelay. It may overwrite the spare capacity of data. If busy
// is true, a straggler may still be reading the data.
func (s *Store) Relay(
	ctx context.Context, st fs.Stripe, owner fs.Owner, data []byte,
) (missing uint32, busy bool, err error) {
	release, err := s.admitRelayed()
	if err != nil {
		return 0, false, err
	}
	defer func() { release(busy) }()
	if len(data) == 0 {
		return 0, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, singleWriteTimeout)
	defer cancel()
	pg, err := s.Group(ctx, st.PG)
	if err != nil {
		return 0, false, err
	}
	if pg.Fingerprint() != st.WrittenTo || hasAbsent(pg) {
		return 0, false, fs.Errorf("relay stripe", fs.KindUnavailable, "", "placement group %d has changed", pg.ID)
	}
	w, err := s.put(ctx, pg, st.ID, owner, data, putOptions{timeout: minWriteTimeout, leave: true})
	return w.missing, w.busy, err
}
