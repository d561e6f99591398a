package console

import (
	"net/url"
)

// A question is the page on which a user confirms an action. It repeats the request.
type question struct {
	Text    []string // what will happen, with numbers
	Details []string // lines of a dry run
	Command string
	Button  string // empty if there is nothing to do
	Danger  bool
	Option  option // a checkbox
	Other   option // a further button
	Back    string

	Action string
	Fields url.Values
}

// An option is a field of a question, if it has a name.
type option struct {
	Field, Label string
	Checked      bool
}

func (r *request) confirmed() bool { return r.PostForm.Get("confirmed") != "" }

func (r *request) ask(title string, q question) reply {
	r.asked = true
	q.Action, q.Fields = r.URL.RequestURI(), r.PostForm
	return &page{template: "question", Title: title, Data: &q}
}

// An outcome is the page that ends an action whose result does not fit into a notice.
type outcome struct {
	Text    []string
	Details []string
	Copy    string // to be pasted elsewhere, and not shown again
	Command string
	Back    string
}

func report(title string, o outcome) reply { return &page{template: "outcome", Title: title, Data: &o} }
