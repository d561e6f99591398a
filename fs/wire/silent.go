package wire

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A peer that states no release is silent, and is taken for 0.10.0. Earlier releases are silent
// too, and send the same bytes. But a node shows the difference in two administration calls, so
// whoever connects to a silent node makes those calls, and a node calls a silent node back.
//
// That leaves two cases open. Nobody can call a mount back. A machine with a mount's token may not
// make the calls.
//
// This file goes with the support for 0.10.0.

// silentRelease is the release of a silent peer.
const silentRelease Release = 10

// checkSilentNode returns a *ReleaseError if the node at addr is older than silentRelease.
func checkSilentNode(ctx context.Context, dial Dialer, addr string) error {
	nc, stated, err := dialUnchecked(ctx, dial, addr, Administration)
	if err != nil {
		return err
	}
	cc := newClientConn(nc, ClientOptions{}.withDefaults(), addr)
	defer cc.fail(errClosed)
	go cc.readLoop()
	if stated != silentRelease {
		return nil
	}

	isEarlier, err := isEarlierNode(ctx, cc)
	if isEarlier {
		return &ReleaseError{Node: EarlierReleases, Caller: ThisRelease()}
	}
	return err
}

// isEarlierNode makes the two calls. Neither changes anything.
func isEarlierNode(ctx context.Context, cc *clientConn) (bool, error) {
	var report struct {
		Starting bool   `json:"starting"`
		Release  string `json:"release"` // since 0.10.0, unless the node is starting
	}
	cl := newAdminCall("node.report", nil)
	defer cl.free()
	switch err := cc.do(ctx, cl); {
	case fs.KindOf(err) == fs.KindUnsupported:
		return true, nil
	case cl.broken || ctx.Err() != nil:
		return false, err
	case err != nil: // the caller is not a node
		return false, nil
	}
	if err := json.Unmarshal(cl.d.B, &report); err != nil {
		return false, err
	}
	if !report.Starting {
		return report.Release == "", nil
	}

	// This call came with 0.10.0, which refuses it while it starts, and later for the request.
	added := newAdminCall("trigger.dismiss-file", []byte("?"))
	defer added.free()
	err := cc.do(ctx, added)
	if added.broken || ctx.Err() != nil {
		return false, err
	}
	return fs.KindOf(err) == fs.KindUnsupported, nil
}

// callBackTimeout is how long a silent node may take to respond. One that cannot be reached is
// served, since a node whose address has changed must be able to record the new one.
const callBackTimeout = 2 * time.Second

// A silentCaller is what a server has found out about the silent peer of one connection.
type silentCaller struct {
	mu      sync.Mutex
	addr    string // at which it was called back
	joins   bool   // it has made a request before it had an address
	refusal error  // a *ReleaseError, or nil
}

// noteSilence prepares the checks of a silent peer's requests. A raft connection has none, so its
// peer is checked now. Administration calls store no files and cast no votes, and a node makes some
// before it can be called back.
func (c *serverConn) noteSilence(class Class) error {
	if c.peer == nil || c.server.opts.Dial == nil || class == Administration {
		return nil
	}
	c.silent = &silentCaller{}
	if class != Raft || c.role() != Owner {
		return nil
	}
	_, refusal := c.checkSilentCaller()
	return refusal
}

// checkSilentCaller calls a silent peer back, if it is a node, once for each of its addresses.
func (c *serverConn) checkSilentCaller() (joins bool, refusal error) {
	addr := c.peer.NodeAddr()
	s := c.silent
	s.mu.Lock()
	defer s.mu.Unlock()
	if addr == "" {
		s.joins = true
	}
	if addr == "" || addr == s.addr || s.refusal != nil {
		return s.joins, s.refusal
	}

	ctx, cancel := context.WithTimeout(context.Background(), callBackTimeout)
	defer cancel()
	s.addr = addr
	if refusal, ok := errors.AsType[*ReleaseError](checkSilentNode(ctx, c.server.opts.Dial, addr)); ok {
		s.refusal = refusal
	}
	return s.joins, s.refusal
}

// refuseEarlierNode returns the response to a request of a node that is older than silentRelease.
// That node shows the message of a response, but could not explain a status in the preamble.
func (c *serverConn) refuseEarlierNode(m method) error {
	if c.silent == nil {
		return nil
	}
	joins, refusal := c.checkSilentCaller()
	if refusal == nil {
		return nil
	}

	c.server.refused.log(c.server.opts.Log, c.caller(), refusal)
	if joins || m == mOpenSession { // the node is starting, and exits with the message
		return fs.E("connect", fs.KindUnsupported, "", refusal)
	}
	return fs.E("connect", fs.KindUnavailable, "", refusal) // it keeps the writes that it has accepted
}
