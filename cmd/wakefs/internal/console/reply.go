package console

import (
	"net/http"
	"net/url"
	"time"
)

// A reply is a *page or a redirect. It is nil if the handler has written the response.
type reply interface{ send(*request) }

// A redirect leads to a page, which shows the notice if that has a text.
type redirect struct {
	to string
	notice
}

// A notice says what an action has done, and which command does the same.
type notice struct {
	Text, Command string
	Undo          *submission // nil if the action cannot be undone
	at            time.Time
}

// A submission is a form with hidden fields.
type submission struct {
	Action string
	Fields url.Values
}

func done(to, text, command string) redirect {
	return redirect{to, notice{Text: text, Command: command, at: time.Now()}}
}

// noticeLife is how long a notice waits for the browser to follow its redirect.
const noticeLife = time.Minute

// scripts/forms.js marks its requests with scriptHeader, and follows locationHeader itself.
const scriptHeader, locationHeader = "Wakefs-Script", "Wakefs-Location"

// send gives the notice to the script, which carries it to the next page whichever node serves
// that. For a browser without JavaScript, this node keeps it. A cookie would reach all nodes, but
// another port of the host could forge one, with its Undo button.
func (d redirect) send(r *request) {
	if r.Header.Get(scriptHeader) != "" {
		r.w.Header().Set(locationHeader, r.s.site(d.to))
		if d.Text != "" {
			(&page{template: "nothing", Notice: d.notice}).send(r)
		}
		return
	}
	if s := r.s; d.Text != "" {
		s.mu.Lock()
		for hash, n := range s.notices {
			if time.Since(n.at) > noticeLife {
				delete(s.notices, hash)
			}
		}
		s.notices[r.user.session.Hash] = d.notice
		s.mu.Unlock()
	}
	r.w.Header().Set("Location", r.s.site(d.to))
	r.w.WriteHeader(http.StatusSeeOther)
}

func (r *request) takeNotice() notice {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	n := r.s.notices[r.user.session.Hash]
	delete(r.s.notices, r.user.session.Hash)
	return n
}
