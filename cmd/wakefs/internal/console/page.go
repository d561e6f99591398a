package console

import (
	"bytes"
	"html/template"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// templates are parsed on first use, so that no other process of this binary pays for them.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(formats).ParseFS(assets, "templates/*.html"))
})

// A page is what a template gets. The template of its name writes the content of <main>.
type page struct {
	template string
	status   int // 0 for 200

	Title   string
	Section string // the entry of the navigation
	Live    bool   // it follows changes
	Data    any

	// Set by render.
	User    *user
	Health  health
	Pages   functionPages
	Notice  notice
	Version string
	Prefix  string
}

// render returns a page's HTML, or only its live parts.
func (p *page) render(r *request, whole bool) ([]byte, error) {
	p.User, p.Version = r.user, assetVersion()
	p.Prefix = r.s.prefix
	if r.user != nil && r.user.Viewer() {
		p.Health = r.health()
	}
	if r.user != nil && whole {
		p.Pages = r.functionPages()
	}
	parts := []string{"top", p.template, "bottom"}
	if !whole && p.Live {
		parts = []string{"health", "begin", p.template, "end"}
	} else if !whole {
		parts = []string{"health"}
	}
	var b bytes.Buffer
	for _, name := range parts {
		if err := templates().ExecuteTemplate(&b, name, p); err != nil {
			return nil, err
		}
	}
	// Templates escape what has a meaning in HTML. This escapes what would not show, or reorder
	// text.
	return funcapi.AppendPrintable(make([]byte, 0, b.Len()), r.s.addPrefix(b.Bytes())), nil
}

func (p *page) send(r *request) {
	if r.user != nil && p.Title != "" { // the script may ask for the pulse at any time
		p.Notice = r.takeNotice()
	}
	b, err := p.render(r, true)
	if err != nil {
		r.s.o.Log.Error("a page of the console cannot be rendered; please report this", "page", p.template, "err", err)
		http.Error(r.w, "The page cannot be rendered; see the node's log.", http.StatusInternalServerError)
		return
	}
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.w.Header().Set("Content-Length", strconv.Itoa(len(b)))
	r.w.WriteHeader(max(p.status, http.StatusOK))
	_, _ = r.w.Write(b) // the browser may have left
}

// A part is one page of a long list.
type part[T any] struct {
	Rows            []T
	From, To, Total int    // From counts from 1
	Previous, Next  string // URLs; empty if there is none
}

// paginate returns the part of a list that the query selects with a parameter.
func paginate[T any](r *request, param string, list []T, size int) part[T] {
	n, _ := strconv.Atoi(r.field(param)) // else the first
	n = min(max(n, 1), max((len(list)+size-1)/size, 1))
	p := part[T]{From: (n-1)*size + 1, To: min(n*size, len(list)), Total: len(list)}
	link := func(n int) string {
		q := r.URL.Query()
		q.Set(param, strconv.Itoa(n))
		return (&url.URL{RawQuery: q.Encode()}).String()
	}
	p.Rows = list[p.From-1 : p.To]
	if n > 1 {
		p.Previous = link(n - 1)
	}
	if p.To < len(list) {
		p.Next = link(n + 1)
	}
	return p
}
