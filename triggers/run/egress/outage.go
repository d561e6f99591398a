package egress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// This file tells the failures that go away by waiting from all others. It goes by what the node
// has seen on the network, because a script may word its error in any way.

// An Outage is a server that was unreachable or busy.
type Outage struct {
	// Cause names the server and what it did, such as "db:5432 is unreachable: connection refused".
	// It has nothing that differs from one try to the next.
	Cause      string        `json:"cause"`
	Busy       bool          `json:"busy,omitempty"`           // it has responded
	RetryAfter time.Duration `json:"retry_after_ns,omitempty"` // the wait that it has asked for
}

// maxRetryAfter limits Outage.RetryAfter.
const maxRetryAfter = 24 * time.Hour

// outages holds the outages of a call that no later exchange has disproved, oldest first.
type outages struct {
	mu   sync.Mutex // leaf
	list []targetOutage
}

// A target is a TCP destination, or the method and URL of a request. It is not just the host, which
// may take the request that cleans up after a failed one.
type targetOutage struct {
	target string
	Outage
}

// note records the result of the latest exchange with a target. outage is nil if it was available.
func (o *outages) note(target string, outage *Outage) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.list = slices.DeleteFunc(o.list, func(x targetOutage) bool { return x.target == target })
	if outage != nil && len(o.list) < maxRecorded {
		o.list = append(o.list, targetOutage{target, *outage})
	}
}

// Outage returns a server that was unavailable when the call last tried it, or nil. Of several, it
// returns the one that has asked for the longest wait, or else the first.
func (o *Scope) Outage() (worst *Outage) {
	o.outages.mu.Lock()
	defer o.outages.mu.Unlock()

	for _, x := range o.outages.list {
		if worst == nil || x.RetryAfter > worst.RetryAfter {
			worst = &x.Outage
		}
	}
	return worst
}

// The reasons for an outage that are no errno.
const (
	noResponse = "no response in time"
	hungUp     = "it closed the connection"
)

func unreachable(server, reason string) *Outage {
	return &Outage{Cause: server + " is unreachable: " + reason}
}

var networkErrnos = []syscall.Errno{
	syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.ECONNABORTED, syscall.EPIPE, syscall.ETIMEDOUT,
	syscall.EHOSTUNREACH, syscall.EHOSTDOWN, syscall.ENETUNREACH, syscall.ENETDOWN,
}

// closedIdle is the text of an error that net/http does not export.
const closedIdle = "http: server closed idle connection"

// outageOf returns the outage that an error of the network shows, or nil. The server has been
// silent for the given time, which decides if it was the end of the call that caused the error.
func (o *Scope) outageOf(ctx context.Context, server string, err error, silent time.Duration) *Outage {
	if ctx.Err() != nil {
		if silent < o.MaxSilence {
			return nil
		}
		return unreachable(server, noResponse)
	}

	errno, _ := errors.AsType[syscall.Errno](err)
	netErr, isNetErr := errors.AsType[net.Error](err)
	_, isDNS := errors.AsType[*net.DNSError](err)
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, net.ErrClosed)
	switch {
	case isDNS:
		return unreachable(server, "its name cannot be resolved")
	case slices.Contains(networkErrnos, errno):
		return unreachable(server, errno.Error())
	case errors.Is(err, errStalled), isNetErr && netErr.Timeout():
		return unreachable(server, noResponse)
	case ended, err.Error() == closedIdle:
		return unreachable(server, hungUp)
	}
	return nil
}

var busyStatuses = []int{
	http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	520, 521, 522, 523, 524, 530, // Cloudflare cannot reach the server
}

// busy returns the outage that a response shows, or nil. Any error with a Retry-After is one, since
// some services report a rate limit by status 403.
func busy(server string, res *http.Response) *Outage {
	wait, asked := retryAfter(res.Header)
	if !slices.Contains(busyStatuses, res.StatusCode) && (!asked || res.StatusCode < 400) {
		return nil
	}
	return &Outage{Cause: fmt.Sprintf("%s is busy: status %d", server, res.StatusCode), Busy: true, RetryAfter: wait}
}

// retryAfter parses Retry-After, which has seconds or a date (RFC 9110, section 10.2.3). A date
// counts from the response's own, so the clocks need not agree.
func retryAfter(h http.Header) (wait time.Duration, ok bool) {
	value := h.Get("Retry-After")
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err == nil || seconds == math.MaxUint32 {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter), true
	}

	until, err := http.ParseTime(value)
	if err != nil {
		return 0, false
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return min(max(until.Sub(now), 0), maxRetryAfter), true
}

// minSilence is how long a server must have sent nothing at all, for a program that closes the
// connection to count as having timed out.
const minSilence = 2 * time.Second

// watchTransfer records what a read or write of n bytes shows about the server.
func (c *conn) watchTransfer(read bool, n int, err error) {
	c.all.mu.Lock()
	silent := time.Since(c.active)
	if n > 0 {
		c.active = time.Now()
		c.answered = read
	}
	answered, mute, finished := c.answered, c.record.Received == 0, c.finished
	c.all.mu.Unlock()

	server := c.record.Address
	if read && n > 0 {
		c.scope.outages.note(server, nil)
	}

	var outage *Outage
	switch {
	case err == nil:
	case errors.Is(err, net.ErrClosed), err == io.EOF && finished: // our side has ended it
		timedOut := silent >= c.scope.MaxSilence || mute && silent >= minSilence
		if timedOut && !answered {
			outage = unreachable(server, noResponse)
		}
	case read && !mute && (err == io.EOF || c.scope.spec.RunsPrograms()):
		// Many sessions end like this. The node also reads on after a program has said goodbye, to
		// which a server may respond with a reset.
	default:
		outage = c.scope.outageOf(c.ctx, server, err, silent)
	}
	if outage != nil {
		c.scope.outages.note(server, outage)
	}
}
