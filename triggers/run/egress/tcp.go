package egress

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// AllowTCP adds destinations, each HOST:PORT, to the allowlist. It must be called before o is used.
func (o *Outbound) AllowTCP(destinations []string) error {
	return o.storeWithTCP(*o.allowed(), destinations)
}

func (o *Outbound) storeWithTCP(list allowlist, destinations []string) error {
	for _, s := range destinations {
		destination, err := script.ParseDestination(s)
		if err != nil {
			return err
		}
		list.tcp = append(list.tcp, destination)
	}
	o.list.Store(&list)
	return nil
}

// Destinations returns where functions may connect, in canonical form.
func (o *Outbound) Destinations() []string { return o.allowed().tcp }

// A Connection describes one TCP connection of a function. It has the fields of calllog.TCPCall.
type Connection struct {
	Address        string
	Sent, Received int64 // bytes
	Took           time.Duration
	TLS            bool // by StartTLS
	Error          string
}

// maxRecorded is how many connections of a call are recorded.
const maxRecorded = 100

// connections is the state of a call's connections. A program's are made by other goroutines.
type connections struct {
	mu      sync.Mutex // leaf; also guards the record of each conn
	open    int
	records []*Connection
}

// Connections returns the first connections that the function has made or tried.
func (o *Scope) Connections() (list []Connection) {
	o.tcp.mu.Lock()
	defer o.tcp.mu.Unlock()
	for _, record := range o.tcp.records {
		list = append(list, *record)
	}
	return list
}

// NoteWaiting reports that the function begins or ends a wait for one of its connections.
func (o *Scope) NoteWaiting(on bool) {
	if o.Waiting != nil {
		o.Waiting(on)
	}
}

// Dial implements wake.Dialer. It is safe for concurrent use.
func (o *Scope) Dial(ctx context.Context, address string) (wake.HostConn, error) {
	c := &conn{ctx: ctx, scope: o, all: o.tcp, record: &Connection{Address: "?"}, started: time.Now()}
	destination, err := script.ParseDestination(address)
	if err == nil {
		c.record.Address = destination
		err = o.mayConnect(destination)
	}
	if full := c.register(); err == nil {
		err = full
	}
	if err == nil {
		err = o.awaitDurable(ctx)
	}
	if err == nil {
		c.raw, err = o.out.connect(ctx, destination)
		var outage *Outage
		if err != nil {
			outage = o.outageOf(ctx, destination, err, time.Since(c.started))
		}
		o.outages.note(destination, outage)
	}
	if err != nil {
		defer c.unregister()
		return nil, c.fail(err)
	}
	c.stream = c.raw
	c.active = time.Now()
	c.detach = context.AfterFunc(ctx, func() { c.raw.Close() })
	return c, nil
}

// mayConnect returns an error unless the script, the node and the mode allow a destination.
func (o *Scope) mayConnect(destination string) error {
	switch {
	case !slices.Contains(o.spec.TCP, destination):
		return denied("the script does not allow it: %s",
			o.spec.Advise("add //wake:allow tcp "+destination, "--server "+destination))
	case !o.trial && !slices.Contains(o.out.Destinations(), destination):
		return denied("this node does not allow it: run `%s` on it", AllowCommand(o.spec.Name))
	case o.dryRun:
		// Unlike the response to a request, the server's part cannot be made up.
		return denied("not connected, because this is a test or a dry run")
	}
	return nil
}

// connect dials a destination that the allowlist names.
func (o *Outbound) connect(ctx context.Context, destination string) (*net.TCPConn, error) {
	c, err := dialChecked(ctx, "tcp", destination, true, "the address itself in //wake:allow tcp")
	if err != nil {
		return nil, err
	}
	return c.(*net.TCPConn), nil
}

// conn implements wake.HostConn.
type conn struct {
	ctx     context.Context
	scope   *Scope
	all     *connections
	record  *Connection
	started time.Time
	raw     *net.TCPConn
	stream  interface { // raw, or TLS on top of it
		net.Conn
		CloseWrite() error
	}
	detach func() bool // from ctx
	closed sync.Once

	// all.mu guards the rest.
	active   time.Time // of the last transfer
	answered bool      // the last transfer was from the server
	finished bool      // CloseWrite was called
}

// register records the connection and counts it as open, even if that is one too many.
func (c *conn) register() error {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	if len(c.all.records) < maxRecorded {
		c.all.records = append(c.all.records, c.record)
	}
	c.all.open++
	if c.all.open > wake.MaxConnections {
		return fmt.Errorf("%d connections are open already; close one first", wake.MaxConnections)
	}
	return nil
}

func (c *conn) unregister() {
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.all.open--
	c.record.Took = time.Since(c.started)
}

// fail records the first error, and returns err with the destination.
func (c *conn) fail(err error) error {
	if op, ok := err.(*net.OpError); ok {
		err = op.Err // without the node's own address
	}
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	if c.record.Error == "" && err != net.ErrClosed {
		c.record.Error = err.Error()
	}
	return fmt.Errorf("tcp: %s: %w", c.record.Address, err)
}

// count adds the result of a read or write to the record.
func (c *conn) count(total *int64, n int, err error) (int, error) {
	if err != nil && err != io.EOF {
		err = c.fail(err)
	}
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	*total += int64(n)
	return n, err
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.stream.Read(p)
	defer c.watchTransfer(true, n, err)
	return c.count(&c.record.Received, n, err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.stream.Write(p)
	defer c.watchTransfer(false, n, err)
	return c.count(&c.record.Sent, n, err)
}

func (c *conn) SetDeadline(t time.Time) error { return c.raw.SetDeadline(t) }

func (c *conn) CloseWrite() error {
	c.all.mu.Lock()
	c.finished = true
	c.all.mu.Unlock()

	if err := c.stream.CloseWrite(); err != nil {
		return c.fail(err)
	}
	return nil
}

func (c *conn) StartTLS() error {
	if c.record.TLS {
		return fmt.Errorf("tcp: %s: TLS has been started already", c.record.Address)
	}
	host, _, _ := net.SplitHostPort(c.record.Address) // it is canonical
	secure := tls.Client(c.raw, &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12})
	c.stream = secure // whatever happens, nothing more is sent in the clear
	ctx, cancel := context.WithTimeout(c.ctx, handshakeTimeout)
	defer cancel()
	began := time.Now()
	if err := secure.HandshakeContext(ctx); err != nil {
		c.scope.outages.note(c.record.Address, c.scope.outageOf(c.ctx, c.record.Address, err, time.Since(began)))
		// Not %w: an error that matches io.EOF would pass for the end of the data.
		return c.fail(fmt.Errorf("TLS: %v", err))
	}
	c.all.mu.Lock()
	defer c.all.mu.Unlock()
	c.record.TLS = true
	return nil
}

func (c *conn) Close() error {
	c.closed.Do(func() {
		c.stream.Close() // a server that has hung up first is no failure
		c.detach()
		c.unregister()
	})
	return nil
}
