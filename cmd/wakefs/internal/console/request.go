package console

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"runtime/debug"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// A request is what a handler gets.
type request struct {
	*http.Request
	s    *Server
	w    http.ResponseWriter
	user *user // nil on a route for anybody
	// signer is the user who has made the request's link for a download, or nil.
	signer *user
	// asked is set if an action has only asked for confirmation, or only checked something.
	asked bool
	// memory lasts from one rendering of an event stream to the next.
	memory struct {
		folder  *folderStates           // nil outside a stream
		watched map[string]*asideStates // see needyAmong
		tallies map[tallyKey]*tally     // nil outside a stream
		changes map[fs.InvocationID][]admin.PathChange
		descent lastDescent

		changed time.Time // see lastChange
		rested  time.Time // unless something changes, the page is not rendered earlier
	}
}

// maxForm bounds a form, which may have a script with each byte escaped.
const maxForm = 3*script.MaxSource + 64<<10

// handler returns the http.Handler of a route.
func (s *Server) handler(rt route) http.HandlerFunc {
	return func(w http.ResponseWriter, hr *http.Request) {
		r := &request{Request: hr, s: s, w: w}
		r.Pattern = rt.pattern // without the prefix
		defer r.meter()()
		defer r.survive()
		var answer reply
		err := r.admit(rt.role)
		if err == nil {
			err = r.parseForm(rt.role)
		}
		if err == nil && r.Method == http.MethodGet && r.Header.Get("Accept") == eventStream && rt.role != anybody {
			err = r.stream(rt)
		} else if err == nil {
			answer, err = rt.handle(r)
		}
		if r.Method == http.MethodPost && r.user != nil && (!r.asked || err != nil) {
			r.record(err)
		}
		if err != nil {
			answer = r.failure(err)
		}
		if answer != nil {
			answer.send(r)
		}
	}
}

// survive logs a panic, and tells the browser. In a stream's goroutine it would end the node.
func (r *request) survive() {
	p := recover()
	if p == nil {
		return
	}
	if p != http.ErrAbortHandler {
		r.s.o.Log.Error("a page of the console panicked; please report this", "route", r.Pattern, "panic", p,
			"stack", string(debug.Stack()))
	}

	_, inStream := r.w.(nowhere)
	mayHaveBegun := r.w.Header().Get("Content-Type") != ""
	switch {
	case inStream:
	case p == http.ErrAbortHandler || mayHaveBegun: // a message would pass for the end of a download
		panic(http.ErrAbortHandler) // net/http breaks the connection
	default:
		http.Error(r.w, "The page has failed; see the node's log.", http.StatusInternalServerError)
	}
}

// parseForm reads the query and, unless the body is an upload, the form.
func (r *request) parseForm(role role) error {
	isForm := strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded")
	isUpload := r.Method == http.MethodPut || strings.HasPrefix(r.Pattern, "POST /put/")
	if isForm && !isUpload {
		limit := int64(maxForm)
		if role == anybody {
			limit = 4 << 10
		}
		r.Body = http.MaxBytesReader(r.w, r.Body, limit)
		if err := r.ParseForm(); err != nil {
			return invalid("the form cannot be read: %v", err)
		}
		return nil
	}
	r.Form, r.PostForm = r.URL.Query(), url.Values{}
	return nil
}

// record logs an action. Forms are left out, because they may have secrets.
func (r *request) record(err error) {
	r.s.acted.Store(new(time.Now()))
	args := []any{"who", r.user.Name(), "login", r.user.session.Name(), "from", r.from(), "action", r.URL.RequestURI()}
	for _, field := range []string{"name", "to", "over", "since", "folder", "role", "groups", "with", "may", "owner", "group"} {
		if value := r.PostForm.Get(field); value != "" {
			args = append(args, field, clip(200, value))
		}
	}
	if err != nil {
		args = append(args, "err", err)
	}
	r.s.audit("action in the console", args...)
}

// field returns a value of the form or the query.
func (r *request) field(name string) string { return r.Form.Get(name) }

// filePath returns the path in the file system that the URL names.
func (r *request) filePath() string { return path.Clean("/" + r.PathValue("path")) }

// call makes an admin call. An action waits for as long as the browser does.
func call[Q, A any](r *request, method admin.Method[Q, A], q Q) (A, error) {
	ctx := r.Context()
	if r.Method != http.MethodPost {
		var cancel context.CancelFunc
		ctx, cancel = r.s.withMetaTimeout(ctx)
		defer cancel()
	}
	return method.Call(ctx, r.s.o.Node, q)
}

// caller returns a function that makes a call, for the functions of package admin that read a list
// in pages.
func caller[Q, A any](r *request, method admin.Method[Q, A]) func(Q) (A, error) {
	return func(q Q) (A, error) { return call(r, method, q) }
}

// lines makes an admin call that returns a stream, and calls each with its values.
func lines[Q, A any](r *request, method admin.Stream[Q, A], q Q, each func(*A)) error {
	return method.Each(r.Context(), r.s.o.Node, q, func(response A) error {
		each(&response)
		return nil
	})
}

// shell returns a command of the system for paths in the file system. Only administrators get one.
func (r *request) shell(command string, paths ...string) string {
	if !r.user.Admin() {
		return ""
	}
	mount := cmp.Or(r.s.o.Mount, "MOUNT")
	for _, p := range paths {
		command += strings.TrimPrefix(admin.CommandLine(path.Join(mount, p)), "wakefs")
	}
	return command
}
