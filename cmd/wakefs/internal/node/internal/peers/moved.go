package peers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A node records a new address in the metadata. That takes a quorum, which may need this very node.
// So a node without a leader searches: it exchanges all addresses that it knows with whichever node
// responds at one of them. A node with a leader only calls those that the leader misses. An address
// is a hint until this node has dialed it, and the certificate there has shown whose it is.

// AddressesCall is the admin call that exchanges lists of addresses. A node serves it while it
// starts.
const AddressesCall = "node.addresses"

const (
	searchInterval = time.Second
	// leaderlessAfter is how long heartbeats must have failed before a node searches.
	leaderlessAfter = 3 * time.Second
	exchangeTimeout = 3 * time.Second
)

// Exchange serves AddressesCall. It takes another node's addresses as hints, and returns those that
// this node knows.
func (t *Tracker) Exchange(_ context.Context, theirs []string) ([]string, error) {
	t.addHints(theirs)
	return t.addresses(), nil
}

func (t *Tracker) addHints(addrs []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hints = distinct(t.hints, addrs)
}

// addresses returns this node's address, and those at which nodes are listed or were found.
func (t *Tracker) addresses() []string {
	addrs := []string{t.set.addr}
	for _, o := range t.set.Nodes() {
		addrs = append(addrs, o.Addr)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return distinct(addrs, slices.Collect(maps.Values(t.met)))
}

// distinct returns each address in some lists once.
func distinct(lists ...[]string) []string {
	all := slices.DeleteFunc(slices.Concat(lists...), func(addr string) bool { return addr == "" })
	slices.Sort(all)
	return slices.Compact(all)
}

// FindMoved keeps the nodes in touch until ctx is canceled. seeds are further addresses to try.
// After each search it calls found with all addresses at which the leader may be. This node must
// have an address.
func (t *Tracker) FindMoved(ctx context.Context, seeds []string, found func(addrs ...string)) {
	for fs.Sleep(ctx, fs.UntilTick(searchInterval)) == nil {
		t.mu.Lock()
		hints := t.hints
		t.hints = nil
		missed := t.missed
		hasLeader := time.Since(t.updated) < leaderlessAfter
		t.mu.Unlock()
		if hasLeader {
			t.exchangeWith(ctx, missed)
			continue
		}
		t.noteMet(t.exchangeWith(ctx, distinct(t.addresses(), seeds, hints)))
		found(distinct(t.addresses(), seeds)...)
	}
}

// exchangeWith makes AddressesCall at each address, and returns the IDs of the other nodes that
// have responded, by address.
func (t *Tracker) exchangeWith(ctx context.Context, addrs []string) map[string]string {
	met := map[string]string{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, addr := range addrs {
		if addr == t.set.addr {
			continue
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
			defer cancel()
			theirs, err := Call[[]string](ctx, t.set, addr, AddressesCall, t.addresses())
			id := t.set.identity.NodeAt(addr)
			if err != nil || id == "" || id == t.set.self {
				return
			}
			t.addHints(theirs)
			mu.Lock()
			defer mu.Unlock()
			met[addr] = id
		})
	}
	calls.Wait()
	return met
}

// noteMet records where nodes were met. Of a node's addresses, it prefers the listed one.
func (t *Tracker) noteMet(nodeAt map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for addr, id := range nodeAt {
		t.met[id] = addr
	}
	for _, o := range t.set.Nodes() {
		if nodeAt[o.Addr] == o.ID {
			t.met[o.ID] = o.Addr
		}
	}
}
