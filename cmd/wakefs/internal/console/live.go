package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"net/http"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const eventStream = "text/event-stream"

const (
	refreshEvery = time.Second
	// pingEvery is how often a stream without news says that the node is still there.
	pingEvery = 4 * time.Second
	// maxStreams bounds the open pages of one key, and those of all administrators.
	maxStreams = 64
)

// pulse is what pages follow that do not change, to show the cluster's health.
func pulse(*request) (reply, error) { return &page{template: "nothing"}, nil }

// stream sends the live parts of a route's page whenever they have changed, until the browser
// leaves or the login ends. A browser closes the stream while the page is hidden.
func (r *request) stream(rt route) error {
	release, err := r.s.takeStream(r.user.session.Key)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	out := r.w
	out.Header().Set("Content-Type", eventStream)
	out.Header().Set("X-Accel-Buffering", "no") // for nginx
	// Only pages are sent: whatever a handler writes by itself goes nowhere.
	r.Request, r.w = r.WithContext(ctx), nowhere{}

	updates := make(chan []byte)
	go func() { defer close(updates); r.follow(rt, updates) }()
	defer func() {
		for cancel(); <-updates != nil; {
		}
	}()
	for message, open := []byte("retry: 1000\n\n"), true; open; {
		if _, err := out.Write(message); err != nil || http.NewResponseController(out).Flush() != nil {
			break
		}
		select {
		case message, open = <-updates:
		case <-time.After(pingEvery):
			message = []byte("event: ping\ndata:\n\n")
		case <-r.s.stopping:
			open = false
		}
	}
	return nil
}

// follow renders a page again and again, and sends an event for each that differs from the last.
// See changes.go for how often.
func (r *request) follow(rt route, updates chan<- []byte) {
	defer r.survive()
	r.memory.folder, r.memory.tallies = new(folderStates), map[tallyKey]*tally{}
	defer r.releaseTallies()
	seed, last := maphash.MakeSeed(), uint64(0)
	for more := true; more; more = fs.Sleep(r.Context(), refreshEvery) == nil {
		err := r.admit(rt.role)
		if errors.Is(err, errNoLogin) {
			return // the browser connects again, and is refused
		}
		r.memory.changed = r.s.lastChange(r.Context())
		begun := time.Now()
		if err == nil && begun.Sub(r.memory.changed) > quietAfter && begun.Before(r.memory.rested) {
			continue
		}

		var answer reply
		r.memory.rested = begun.Truncate(maxQuiet).Add(maxQuiet) // together, pages share their queries
		if err == nil {
			answer, err = rt.handle(r)
		}
		hasFailed := err != nil
		if hasFailed {
			failure := r.failure(err).(*page)
			answer, failure.Live = failure, rt.pattern != "GET /pulse"
		}
		p, ok := answer.(*page)
		if !ok || r.Context().Err() != nil {
			return
		}
		b, err := p.render(r, false)
		if err != nil {
			r.s.o.Log.Error("a page of the console cannot be rendered; please report this", "page", p.template, "err", err)
			return
		}

		r.renderBy(begun.Add(quietFactor * time.Since(begun)))
		if hasFailed || p.Health.Problems > 0 {
			r.renderBy(begun)
		}
		if sum := maphash.Bytes(seed, b); sum != last {
			last = sum
			updates <- event(b)
		}
	}
}

// event returns the message for HTML. As a JSON string it has no line ends, which would end it.
func event(html []byte) []byte {
	b := bytes.NewBufferString("data: ")
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	_ = e.Encode(string(html)) // it cannot fail for a string
	return append(b.Bytes(), '\n')
}

func (s *Server) takeStream(key string) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.streams[key] >= maxStreams {
		return nil, refusal{http.StatusTooManyRequests, errors.New("too many pages are open; close some")}
	}
	s.streams[key]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams[key]--
		if s.streams[key] == 0 {
			delete(s.streams, key)
		}
	}, nil
}

type nowhere struct{}

func (nowhere) Header() http.Header       { return http.Header{} }
func (nowhere) WriteHeader(int)           {}
func (nowhere) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }
