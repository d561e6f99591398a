package web

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/examples"
	"github.com/wakefs/wakefs/triggers/script"
)

// A libraryItem is a sample with what it needs.
type libraryItem struct {
	examples.Sample
	Spec      *script.Spec
	Installed bool // the user has a function of its name
}

var libraryItems = sync.OnceValue(func() (items []libraryItem) {
	for _, s := range examples.Library() {
		spec, err := script.Parse(s.Name, s.Files())
		if err != nil {
			panic(err) // the samples are tested
		}
		items = append(items, libraryItem{Sample: s, Spec: spec})
	}
	return items
})

func (r *request) library() []libraryItem {
	own, _ := r.functions() // the library is worth showing without them
	items := slices.Clone(libraryItems())
	for i := range items {
		items[i].Installed = slices.ContainsFunc(own, func(a admin.Activity) bool { return a.Name == items[i].Name })
	}
	return items
}

func library(r *request) (reply, error) {
	return &page{template: "library", Title: "Library", Section: "library", Data: r.library()}, nil
}

func (r *request) sample() (*libraryItem, error) {
	items := r.library()
	if i := slices.IndexFunc(items, func(s libraryItem) bool { return s.Name == r.PathValue("sample") }); i >= 0 {
		return &items[i], nil
	}
	return nil, missing("the library has no such sample")
}

func samplePage(r *request) (reply, error) {
	s, err := r.sample()
	if err != nil {
		return nil, err
	}
	return &page{template: "sample", Title: s.Name, Section: "library", Data: struct {
		*libraryItem
		File sourceFile
	}{s, sourceFileOf(s.Name+".go", string(s.Source))}}, nil
}

// plainFolder matches the paths that mean the same in a glob, a directive and a Go string.
var plainFolder = regexp.MustCompile(`^(/[\pL\pN\pM_.+-]+)+$`)

func install(r *request) (reply, error) {
	s, err := r.sample()
	if err != nil {
		return nil, err
	}
	name, folders := r.field("name"), map[string]string{}
	if err := checkFunctionName(name); err != nil {
		return nil, err
	}
	for _, f := range s.Folders {
		folders[f] = path.Clean("/" + r.field(f))
		if !plainFolder.MatchString(folders[f]) {
			return nil, invalid("in place of %s, give a folder whose names have only letters, digits and . _ + -; "+
				"for another, edit the script afterwards", f)
		}
	}
	ctx, files, p := r.Context(), r.user.files, path.Join(triggers.Dir, name)
	text := s.Adapt(name, folders)
	err = files.CheckPut(ctx, p+".go", 0, false)
	if err == nil && len(s.Folders) > 0 { // the function creates the others
		err = files.MkdirAll(ctx, folders[s.Folders[0]])
	}
	if err == nil && s.Python != nil {
		err = files.Put(ctx, p+".py", bytes.NewReader(s.Python), -1, false)
	}
	if err == nil {
		err = files.Put(ctx, p+".go", strings.NewReader(text), -1, false)
	}
	if err != nil {
		return nil, err
	}
	saved := map[string]string{name + ".go": text}
	if s.Python != nil {
		saved[name+".py"] = string(s.Python)
	}
	return r.deployed(name, saved, "Installed",
		admin.CommandLine("function", "new", name, "--like", s.Name)+" && "+r.shell("cp "+name+".go", triggers.Dir))
}
