package console

import (
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// A libraryItem is a sample with what it needs.
type libraryItem struct {
	examples.Sample
	Spec      *script.Spec // with placeholders for the required values
	Installed bool         // the user has a function of its name
}

// NeedsEitherServer reports whether the sample has parameters for servers, of which none is
// required, so that its Spec names none.
func (s libraryItem) NeedsEitherServer() bool {
	isServer := func(p funcapi.Param) bool { return p.Kind == "url" || p.Kind == "host" }
	return len(s.Spec.HTTP)+len(s.Spec.TCP) == 0 && slices.ContainsFunc(s.Spec.Params, isServer)
}

var libraryItems = sync.OnceValue(func() (items []libraryItem) {
	for _, s := range examples.Library() {
		item := libraryItem{Sample: s}
		files, err := script.WithPlaceholders(s.Name, s.Files())
		if err == nil {
			item.Spec, err = script.Parse(s.Name, files)
		}
		if err != nil {
			panic(err) // the samples are tested
		}
		items = append(items, item)
	}
	return items
})

// library returns the samples, and a function that reports whether the user has a function of a
// name.
func (r *request) library() (items []libraryItem, taken func(name string) bool) {
	own, _ := r.functions() // the library is worth showing without them
	taken = func(name string) bool {
		return slices.ContainsFunc(own, func(a admin.Activity) bool { return a.Name == name })
	}
	items = slices.Clone(libraryItems())
	for i := range items {
		items[i].Installed = taken(items[i].Name)
	}
	return items, taken
}

func library(r *request) (reply, error) {
	items, _ := r.library()
	return &page{template: "library", Title: "Library", Section: "library", Data: items}, nil
}

// installSample shows a sample with the form that installs it, and takes that form.
func installSample(r *request) (reply, error) {
	items, taken := r.library()
	i := slices.IndexFunc(items, func(s libraryItem) bool { return s.Name == r.PathValue("sample") })
	if i < 0 {
		return nil, missing("the library has no such sample")
	}
	s := &items[i]
	params, err := script.Params(s.Name, s.Files())
	if err != nil {
		return nil, err
	}
	c := &change{Inputs: r.inputs(params), Back: "/library"}
	c.InstallRequest = funcapi.InstallRequest{Action: funcapi.Install, Name: s.Name, Lock: funcapi.Lock{Source: s.Name}}
	sources, _ := sourcesOf(s.Name, s.Files())
	c.form = &page{template: "sample", Title: s.Name, Section: "library", Data: struct {
		*libraryItem
		Change  *change
		Sources []sourceFile
	}{s, c, sources}}
	if r.Method != http.MethodPost {
		prefix, _ := r.user.namespace(r.Context())
		c.Name = prefix + s.Name
		for n := 2; taken(c.Name); n++ {
			c.Name = fmt.Sprint(prefix, s.Name, n)
		}
		return c.form, nil
	}

	c.Name = r.field("name")
	c.NameProblem = install.CheckName(c.Name)
	if c.NameProblem == nil {
		c.Files, c.NameProblem = install.Rename(s.Files(), s.Name, c.Name)
	}
	if taken(c.Name) {
		c.NameProblem = invalid("you have a function of this name; choose another")
	}
	// A sample's first folder is created now. The function creates the others.
	watched := c.Inputs[slices.IndexFunc(c.Inputs, func(in *input) bool { return in.Name == params[0].Name })]
	if watched.Problem == nil {
		watched.Problem = r.reworded(r.user.files.CheckMkdirAll(r.Context(), watched.Text))
	}
	return c.submit(r, func() error { return r.user.files.MkdirAll(r.Context(), watched.Text) })
}
