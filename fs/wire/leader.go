package wire

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// leaderClient is a client that follows the raft leader. With a single address it has no choice.
// With several, it dials them in quick succession, and follows the redirects of followers, until it
// has a connection to the leader.
type leaderClient struct {
	*client
	c *MetaClient

	mu       sync.Mutex
	addrs    []string // never empty
	first    string   // the address to try first; not necessarily in addrs
	next     int      // index of the address to try after first
	probing  bool     // probeOthers is running
	failures uint     // failed searches since the last successful one
}

const (
	// attemptDelay is the head start of each connection attempt over the next one.
	attemptDelay = 200 * time.Millisecond
	// maxSearchBackoff is the longest delay between searches for the leader. It is short, so that a
	// newly elected leader is found soon.
	maxSearchBackoff = 200 * time.Millisecond
)

func (e *leaderClient) init(c *MetaClient, o ClientOptions, addrs []string) {
	e.c = c
	e.setAddrs(addrs)
	e.client = newClient(o, Metadata, 1, nil)
	e.find = e.search
}

// setAddrs replaces the known addresses. It drops repetitions: a search goes on behind the address
// that it has abandoned, and would come to that again before it has tried all others.
func (e *leaderClient) setAddrs(addrs []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addrs = nil
	for _, addr := range addrs {
		if !slices.Contains(e.addrs, addr) {
			e.addrs = append(e.addrs, addr)
		}
	}
	if e.first == "" {
		e.first = addrs[0]
	}
}

func (e *leaderClient) hasAlternatives() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.addrs) > 1
}

// prefer makes addr the first address to try. If leads is set, it also adds addr to the known
// addresses, since a node that was leader once may be again.
func (e *leaderClient) prefer(addr string, leads bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.first = addr
	if leads && !slices.Contains(e.addrs, addr) {
		e.addrs = append(e.addrs, addr)
	}
}

// abandon closes a connection whose peer is not the leader. The next one goes to leader, or to
// another node if leader is empty.
func (e *leaderClient) abandon(cc *clientConn, leader string) {
	e.mu.Lock()
	e.next = (slices.Index(e.addrs, cc.addr) + 1) % len(e.addrs)
	// addrs may list the leader under another address, so the search continues after cc's
	if leader != "" {
		e.first = leader
	} else if e.first == cc.addr {
		e.first = e.addrs[e.next]
	}
	e.mu.Unlock()
	cc.fail(errReconnect)
}

// order returns the addresses in the order to try them, except for without.
func (e *leaderClient) order(without string) []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	i := e.next % len(e.addrs)
	out := append([]string{e.first}, slices.Concat(e.addrs[i:], e.addrs[:i])...)
	seen := map[string]bool{without: true}
	return slices.DeleteFunc(out, func(a string) bool {
		twice := seen[a]
		seen[a] = true
		return twice
	})
}

// search connects to the leader, or to any node if there is no session to check leadership with.
func (e *leaderClient) search(ctx context.Context) (*clientConn, error) {
	e.mu.Lock()
	grace := attemptDelay << min(e.failures+1, 5)
	e.mu.Unlock()
	cc, addr, err := raceAddrs(ctx, e.order(""), "", grace, e.connect, func(cc *clientConn) { cc.fail(errReconnect) })
	e.mu.Lock()
	e.failures++
	if err == nil {
		e.failures = 0
	}
	e.mu.Unlock()
	if err == nil {
		e.prefer(addr, true)
	}
	return cc, err
}

// probeOthers checks whether another node has become leader while the peer of old is silent, and
// fails over to it if so.
func (e *leaderClient) probeOthers(old *clientConn) {
	e.mu.Lock()
	busy := e.probing
	e.probing = true
	e.mu.Unlock()
	if busy {
		return
	}
	defer func() {
		e.mu.Lock()
		e.probing = false
		e.mu.Unlock()
	}()
	ctx, cancel := context.WithTimeout(context.Background(), e.opts.DialTimeout)
	defer cancel()
	_, addr, err := raceAddrs(ctx, e.order(old.addr), old.addr, 2*attemptDelay, e.probe, func(struct{}) {})
	if err != nil || old.failed.Load() {
		return
	}
	// Close the old connection before unconfirmed Txs are replayed on a new one, so that no Tx gets
	// a response on both.
	for _, end := range []*leaderClient{&e.c.main, &e.c.poll} {
		end.prefer(addr, true)
		end.reconnect()
	}
}

// probe succeeds if the node at addr is the leader. If there is no session to check with, it
// succeeds for any reachable node.
func (e *leaderClient) probe(ctx context.Context, addr string) (struct{}, error) {
	nc, err := dialClass(ctx, e.opts.Dial, addr, Metadata)
	if err != nil {
		return struct{}{}, err
	}
	cc := newClientConn(nc, e.opts, addr)
	defer cc.fail(errReconnect)
	go cc.readLoop()
	return struct{}{}, e.c.checkLeader(ctx, cc)
}

// checkLeader returns an error unless the peer is the leader. The check needs a session, and is
// skipped without one.
func (c *MetaClient) checkLeader(ctx context.Context, cc *clientConn) error {
	s := c.anySession()
	if s == nil || !c.main.hasAlternatives() {
		return nil
	}
	cl := s.newCall("find the leader", mTestLock)
	defer cl.free()
	cl.req = appendLock(cl.req, &fs.Lock{Ino: fs.RootIno, End: fs.MaxSize})
	err := cc.do(ctx, cl)
	if retryable(err) || cl.broken || ctx.Err() != nil {
		return err
	}
	return nil // any other error is about the session, and only the leader returns those
}

func (c *MetaClient) anySession() *metaSession {
	c.mu.Lock()
	defer c.mu.Unlock()
	for s := range c.sessions {
		return s
	}
	return nil
}

// raceAddrs tries addresses with staggered starts until one succeeds. Each attempt starts
// attemptDelay after the previous one, or as soon as an attempt fails. If an error names a leader
// other than avoid, that address is tried next.
//
// Once every address has been started and one has failed, the remaining attempts get only the grace
// period: their nodes may be frozen, and the others will soon know a new leader. Late successes are
// passed to drop. If all attempts fail, raceAddrs returns the last error.
func raceAddrs[T any](
	ctx context.Context, addrs []string, avoid string, grace time.Duration,
	try func(ctx context.Context, addr string) (T, error), drop func(T),
) (T, string, error) {
	type outcome struct {
		value T
		addr  string
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan outcome)
	tried := map[string]bool{avoid: true}
	running := 0
	var end <-chan time.Time // end of the grace period
	next := func() {
		for len(addrs) > 0 {
			addr := addrs[0]
			addrs = addrs[1:]
			if tried[addr] {
				continue
			}
			tried[addr] = true
			running++
			go func() {
				v, err := try(ctx, addr)
				select {
				case results <- outcome{v, addr, err}:
				case <-ctx.Done():
					if err == nil {
						drop(v)
					}
				}
			}()
			return
		}
	}
	last := outcome{err: unavailable("connect", "", errors.New("no other node to try"))}
	failed := false
	for next(); running > 0; {
		if failed && len(addrs) == 0 && end == nil {
			t := time.NewTimer(grace)
			defer t.Stop()
			end = t.C
		}
		wait := time.NewTimer(attemptDelay)
		select {
		case r := <-results:
			running--
			if r.err == nil {
				wait.Stop()
				return r.value, r.addr, nil
			}
			last, failed = r, true
			if leader := leaderOf(r.err); leader != "" {
				addrs = append([]string{leader}, addrs...)
			}
			next()
		case <-wait.C:
			next()
		case <-end:
			wait.Stop()
			return last.value, "", last.err
		case <-ctx.Done():
			wait.Stop()
			return last.value, "", unavailable("connect", last.addr, ctx.Err())
		}
		wait.Stop()
	}
	return last.value, "", last.err
}
