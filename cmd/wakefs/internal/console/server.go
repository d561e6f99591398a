// Package console serves the console: pages that show a file system, its functions and its cluster.
//
// For the cluster and its functions, the console makes the admin calls that the commands make. It
// has logic of its own for people and their files: package account has the users and their logins,
// and internal/userfs shares, moves and restores files with the rights of one user. Because the
// admin API trusts its caller with everything, this package also decides who may do what: routes.go
// gives each route the role that it needs, and user.go says what a user may see of a function.
//
// A handler returns a reply: a page, which is a template and its data, or a redirect with a notice.
// A browser that asks for a page as an event stream gets it again whenever it changes (live.go).
// All pages work without JavaScript, but then do not follow changes. The states of a folder's files
// are only in its stream (folderstates.go).
//
// The status and the list of functions are fetched once for all open pages, and not at all while
// none is open.
//
// Row menus, uploads of folders and the times of uploaded files need JavaScript. A zip reads its
// files one after another, keeps its directory in the data directory meanwhile, and lists what it
// omits in NOT-INCLUDED.txt. A crash costs the graphs up to 15 minutes.
//
// A login by password or link takes precedence over single sign-on. A download link that is made
// after a login by key ends with that key. A key from a user's own page acts as her ID, whatever
// her role, and is never valid for triggers.
package console

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/uploadlink"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/run/usage"
)

// Options configure a Server. All are required, unless they say otherwise.
type Options struct {
	URL     string      // at which browsers reach it; it may have a path, but no final slash
	Proxy   *Proxy      // may be nil
	S3URL   string      // empty if the node accepts no keys from other machines
	Node    *wire.Admin // the node's admin API
	Meta    fs.Meta     // a session of its own
	Stripes *client.Stripes
	Inlined func(fs.Ino) // see client.Options
	Keys    *accesskey.Ring
	Users   *account.Store // nil for none
	Dir     disk.FS        // the data directory, for the sessions
	// Owner is the node's user, who owns what administrators create.
	Owner fs.Cred
	Mount string       // the node's mount point, for the commands that pages show; may be empty
	Clock func() int64 // ns since the Unix epoch
	Log   *slog.Logger
	Meter *usage.Meter // may be nil
}

// A Server is the console of one node. It is an http.Handler, and safe for concurrent use.
type Server struct {
	o        Options
	prefix   string // the path of the public URL, without a final slash
	mux      *http.ServeMux
	files    *client.Client
	sessions *sessions.Store
	links    *uploadlink.Store
	proxy    Proxy
	stopping chan struct{} // closed when Run ends

	// Browsers that have logged in before have a gate of their own, which strangers cannot fill.
	regulars, strangers sessions.Gate

	status   shared[admin.Status]
	activity shared[[]admin.Activity]
	changes  changes
	acted    atomic.Pointer[time.Time] // the end of the last action, which later pages must show
	samples  samples
	repairs  repairs
	turns    sync.Map // see turn

	mu      sync.Mutex
	notices map[string]notice // for the next page of each session, by its hash
	streams map[string]int    // open event streams, by key
	tallies map[tallyKey]*tally
}

// New returns a Server. The caller must call Run.
func New(o Options) *Server {
	s := &Server{
		o: o, mux: http.NewServeMux(), stopping: make(chan struct{}),
		files:   client.New(client.Options{Meta: o.Meta, Stripes: o.Stripes, Clock: o.Clock, Log: o.Log, Inlined: o.Inlined}),
		notices: map[string]notice{}, streams: map[string]int{}, tallies: map[tallyKey]*tally{},
	}
	var err error
	if s.sessions, err = sessions.Open(o.Dir); err != nil {
		o.Log.Warn("cannot read the console's sessions; everybody has to log in again", "err", err)
	}
	s.status.fetch = func(ctx context.Context) (admin.Status, error) {
		st, err := admin.GetStatus.Call(ctx, o.Node, admin.None{})
		s.repairs.observe(&st)
		return st, err
	}
	s.status.heldToEnd = lacksLeader
	s.activity.fetch = func(ctx context.Context) ([]admin.Activity, error) {
		return admin.ListActivity.Call(ctx, o.Node, admin.None{})
	}
	s.changes.status.fetch = func(ctx context.Context) (fs.MetaStatus, error) { return o.Meta.Status(ctx) }
	s.acted.Store(new(time.Time))
	if o.Proxy != nil {
		s.proxy = *o.Proxy
	}
	if o.Users == nil {
		s.o.Users = account.None(o.Meta)
	}
	s.links = newLinkStore(&s.o, s.files)
	if public, err := url.Parse(o.URL); err == nil {
		s.prefix = public.Path
	}
	s.register()
	return s
}

const keepAliveEvery = 2 * time.Second

// Run keeps the metadata session alive, samples the metrics of the overview and discards abandoned
// deliveries, until ctx ends. Then it ends the event streams.
func (s *Server) Run(ctx context.Context) {
	defer close(s.stopping)
	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { s.samples.run(ctx, &s.o, &s.changes) })
	background.Go(func() { s.sweepDeliveries(ctx) })
	background.Go(func() { s.adoptEarlierLinks(ctx) })
	for fs.Sleep(ctx, keepAliveEvery) == nil {
		if err := s.files.KeepAlive(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("session keep-alive failed", "err", err)
		}
	}
}

// Link returns a URL that logs in once, as an administrator.
func (s *Server) Link() string { return s.o.URL + "/login/link?token=" + s.sessions.NewLink() }

// LogOutAll ends all sessions, and makes all links invalid.
func (s *Server) LogOutAll() error {
	s.audit("all sessions of the console have been ended")
	return s.sessions.EndAll()
}

// audit logs who did what, whatever the level of the log.
func (s *Server) audit(message string, args ...any) {
	record := slog.NewRecord(time.Now(), slog.LevelInfo, message, 0)
	record.Add(args...)
	_ = s.o.Log.Handler().Handle(context.Background(), record) // as a Logger does
}
