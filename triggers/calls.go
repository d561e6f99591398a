package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

// Outbound is a node's allowlist of URLs and TCP destinations, and its connection pool.
type Outbound = run.Outbound

// Public stands for every host with a public address in the allowlist of an Outbound.
const Public = run.Public

// NewOutbound returns an Outbound that allows the given URL prefixes (see script.ParsePrefix), one
// of which may be Public.
func NewOutbound(allow []string) (*Outbound, error) { return run.NewOutbound(allow) }

// Secrets holds the values that functions may use but that must not appear in logs.
type Secrets = run.Secrets

// A SecretStore persists all secrets as one blob, and keeps it confidential.
type SecretStore = run.SecretStore

// SecretInfo describes a secret without its value.
type SecretInfo = run.SecretInfo

// OpenSecrets loads the secrets from store.
func OpenSecrets(store SecretStore) (*Secrets, error) { return run.OpenSecrets(store) }

// UpFlags returns the flags of `wakefs up` with which a node can run a script, apart from
// --allow-http.
func UpFlags(s *script.Spec) string { return run.UpFlags(s) }

// A Pool executes functions.
type Pool = run.Pool

// NoteRead records a read from a chunk server for the attempt that ctx belongs to, if any.
func NoteRead(ctx context.Context, bytes int, near bool) {
	run.NoteRead(ctx, bytes, near)
}

// A Runner executes attempts of calls on one node, for the leader. It is safe for concurrent use.
type Runner struct{ impl *run.Runner }

// NewRunner returns a Runner that serves calls from the leader. It uses the options Meta, Stripes,
// Pool, Clock, Workers, Accounts, HTTP, Secrets, Runnable, Attention and NodeUser.
func NewRunner(o Options) *Runner { return &Runner{run.NewRunner(o.ofRunner())} }

// Running returns the number of calls that are executing for another node.
func (r *Runner) Running() int { return r.impl.Running() }

// Serve runs one attempt of a call for the leader and returns the response. An error means that the
// attempt did not run or that its outcome is unknown.
func (r *Runner) Serve(ctx context.Context, req []byte) ([]byte, error) {
	return r.impl.Serve(ctx, req)
}

// Try runs a script once, for one event or a batch, and applies its changes to meta.
func Try(
	ctx context.Context, meta fs.Meta, stripes *client.Stripes, pool Pool, clock func() int64,
	prog *script.Program, events ...fs.Event,
) (Entry, error) {
	return run.Try(ctx, meta, stripes, pool, clock, prog, events...)
}

// A Dispatcher executes the invocations that are queued in the metadata.
type Dispatcher = dispatch.Dispatcher

// NewDispatcher returns a Dispatcher; call Run to start it.
func NewDispatcher(o Options) *Dispatcher { return dispatch.NewDispatcher(o.ofDispatcher()) }

// Underway describes an event that a function is handling.
type Underway = dispatch.Underway

// MaxCalls returns how many calls a node with the given Options.Workers can have at once: one in
// each slot, as many in spare slots, and those that wait for the network.
func MaxCalls(workers int) int { return dispatch.MaxCalls(workers) }

// A Peer is another node that can execute calls.
type Peer = dispatch.Peer
