package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/wording"
	"github.com/wakefs/wakefs/fs"
)

// A refusal is an error of the console itself, with a text for the page.
type refusal struct {
	status int
	error
}

func invalid(format string, args ...any) error {
	return refusal{http.StatusBadRequest, fs.Errorf("", fs.KindOther, "", format, args...)}
}

func forbidden(text string) error { return refusal{http.StatusForbidden, errors.New(text)} }

func missing(text string) error { return refusal{http.StatusNotFound, errors.New(text)} }

func notFound(*request) (reply, error) { return nil, missing("the console has no such page") }

// statusOf returns the HTTP status of an error.
func statusOf(err error) int {
	if r := (refusal{}); errors.As(err, &r) {
		return r.status
	}
	switch fs.KindOf(err) {
	case fs.KindNotFound, fs.KindNotDir:
		return http.StatusNotFound
	case fs.KindAccess, fs.KindPermission, fs.KindReadOnly:
		return http.StatusForbidden
	case fs.KindExists, fs.KindConflict, fs.KindNotEmpty, fs.KindIsDir:
		return http.StatusConflict
	case fs.KindInvalid, fs.KindNameTooLong, fs.KindCrossDevice:
		return http.StatusBadRequest
	case fs.KindTooBig:
		return http.StatusRequestEntityTooLarge
	case fs.KindNoSpace, fs.KindQuota:
		return http.StatusInsufficientStorage
	case fs.KindUnavailable, fs.KindTimeout, fs.KindNotLeader, fs.KindStale, fs.KindCanceled:
		return http.StatusServiceUnavailable
	case fs.KindUnsupported:
		return http.StatusNotImplemented
	}
	return http.StatusInternalServerError
}

// Explain returns the text of an error for a page. u is nil before a login.
func (u *user) Explain(err error) string {
	if errors.As(err, new(refusal)) {
		return err.Error()
	}
	return wording.Of(err, u != nil && u.Admin())
}

// reworded returns an error with the text of Explain, for a form to show. It keeps nil.
func (r *request) reworded(err error) error {
	if err == nil {
		return nil
	}
	return refusal{statusOf(err), errors.New(r.user.Explain(err))}
}

// failure returns the reply for an error.
func (r *request) failure(err error) reply {
	status, isGet := statusOf(err), r.Method != http.MethodPost
	if status == http.StatusUnauthorized && isGet && r.Header.Get("Accept") != eventStream {
		return redirect{to: "/login?next=" + url.QueryEscape(r.URL.RequestURI())}
	}
	data := struct {
		Text, Advice string
		Unsaved      string // the text of the editor
		Waiting      bool   // for the cluster
	}{Text: r.user.Explain(err)}
	if !isGet && r.Form == nil && strings.HasSuffix(r.Pattern, "/edit") && r.parseForm(author) == nil {
		data.Unsaved = r.field("text")
	}
	p := &page{template: "failure", Title: "That did not work", status: status, Data: &data}
	switch status {
	case http.StatusNotFound:
		p.Title = "Not found"
	case http.StatusForbidden, http.StatusUnauthorized:
		p.Title = "Not allowed"
	case http.StatusServiceUnavailable:
		p.Title, p.Live, data.Waiting = "The cluster does not answer", isGet, isGet
		if kind := fs.KindOf(err); kind == fs.KindCanceled || kind == fs.KindTimeout {
			data.Text = "no leader has responded"
		}
		data.Advice = "This node may have lost its quorum, or the nodes are electing a leader. " +
			"The page comes back by itself."
		if !isGet {
			data.Advice = "The action may or may not have taken effect. Check that when the cluster is back."
		}
	}
	return p
}
