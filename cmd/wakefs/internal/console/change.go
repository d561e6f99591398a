package console

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/wording"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/script"
)

// A change is the installation of a function, its upgrade, or new values for it. Each goes from the
// form of the parameters through a review.
type change struct {
	funcapi.InstallRequest
	Inputs      []*input
	NameProblem error
	Problem     error // of no single field

	Seen sight  // of the files whose parameters the form has; empty unless the Action is Set
	Back string // where Cancel leads
	form *page  // shows the Inputs

	Plan admin.Installed
	Diff diff // of an upgrade
}

// submit answers a POST with the form if it has errors or if the user goes back to it, and with the
// review until the user has agreed to it. Then it calls prepare, unless nil, and makes the change.
func (c *change) submit(r *request, prepare func() error) (reply, error) {
	r.asked = true
	wrong := func(in *input) bool { return in.Problem != nil }
	if i := slices.IndexFunc(c.Inputs, wrong); i >= 0 {
		return c.refuse(c.Inputs[i].Problem), nil
	}
	if c.NameProblem != nil {
		return c.refuse(c.NameProblem), nil
	}
	if r.field("do") == "back" {
		return c.form, nil
	}
	addValues(&c.InstallRequest, c.Inputs)
	c.DryRun = true
	c.Problem = r.reworded(c.send(r))
	if c.Problem != nil {
		return c.refuse(c.Problem), nil
	}
	c.AllowWider = r.PostForm.Get("wider") != ""
	switch token := r.PostForm.Get("token"); {
	case c.Plan.Same:
		return done(functionURL(c.Name), "Nothing has changed.", ""), nil
	case token == "":
		return c.review(http.StatusOK), nil
	case token != c.Plan.Token:
		c.Problem = errors.New("the function has changed since your review, so nothing was done; this is the new one")
		return c.review(http.StatusConflict), nil
	case len(c.Plan.Wider) > 0 && !c.AllowWider:
		c.Problem = errors.New("nothing was done, because you have not agreed to the wider rights")
		return c.review(http.StatusBadRequest), nil
	}
	c.DryRun, c.Token, r.asked = false, c.Plan.Token, false
	if prepare != nil {
		if err := prepare(); err != nil {
			return nil, err
		}
	}
	if err := c.send(r); err != nil {
		return nil, err
	}
	verb := map[funcapi.Action]string{funcapi.Install: "Installed", funcapi.Upgrade: "Upgraded", funcapi.Set: "Saved"}[c.Action]
	return done(functionURL(c.Name), verb+" as version "+short(c.Plan.Version)+".", c.Command()), nil
}

// send has the leader plan or make the change, with the user's permissions.
func (c *change) send(r *request) error {
	q := admin.InstallRequest{As: r.user.files.Cred, Functions: []funcapi.InstallRequest{c.InstallRequest}}
	all, err := call(r, admin.InstallFunctions, q)
	if err != nil {
		return err
	}
	c.Plan = all[0]
	if c.Plan.Error != "" {
		reason := wording.Advice(strings.TrimPrefix(c.Plan.Error, c.Name+": "), r.user.Admin())
		return refusal{http.StatusConflict, errors.New(reason)}
	}
	return nil
}

// refuse returns the form with the status of a problem that it shows.
func (c *change) refuse(problem error) *page {
	c.form.status = statusOf(problem)
	if problem != c.Problem && c.form.status == http.StatusInternalServerError {
		c.form.status = http.StatusBadRequest // a wrong value
	}
	return c.form
}

func (c *change) review(status int) *page {
	if c.Action == funcapi.Upgrade {
		c.Diff = diffOf(c.Plan.Diff)
	}
	return &page{template: "review", Title: "Review " + c.Name, Section: c.form.Section, status: status, Data: c}
}

// Command returns the command that makes the same change.
func (c *change) Command() string {
	args := []string{"function", string(c.Action), c.Name}
	if c.Action == funcapi.Install {
		args = []string{"function", "install", c.Lock.Source, "--name", c.Name}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Values)) {
		if c.Action != funcapi.Set {
			args = append(args, "--set")
		}
		args = append(args, name+"="+c.Values[name])
	}
	for _, name := range c.Reset {
		args = append(args, "--reset", name)
	}
	if c.Force {
		args = append(args, "--force")
	}
	return admin.CommandLine(args...)
}

// newChange returns a change of a function that exists.
func (r *request) newChange(action funcapi.Action, name string, params []funcapi.Param) *change {
	c := &change{InstallRequest: funcapi.InstallRequest{Action: action, Name: name}, Inputs: r.inputs(params), Back: functionURL(name)}
	c.form = &page{template: "values", Title: "Parameters of " + name, Section: "functions", Data: c}
	return c
}

// changeValues shows and takes the form of a function's parameters. It reads the saved files, since
// a function that lacks a value has no live version. After a rollback it starts from the live one.
func changeValues(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	saved, err := r.openFunction(&f)
	if err != nil {
		return nil, err
	}
	files, err := saved.read()
	if err != nil {
		return nil, invalid("%s", r.user.Explain(err))
	}
	rolledBack := isRolledBack(&f, files)
	if rolledBack {
		files = f.Files
	}
	values, _ := script.Values(f.Name, files) // the review says what is wrong with the file
	params, err := withValues(f.Name, files, values)
	if err != nil {
		return nil, invalid("correct the script first: %v", err)
	}
	c := r.newChange(funcapi.Set, f.Name, params)
	c.Force = rolledBack
	c.Seen = sightOf(files)
	if err := r.expect("the function "+f.Name, c.Seen); err != nil {
		return nil, err
	}
	if r.Method != http.MethodPost {
		return c.form, nil
	}
	return c.submit(r, nil)
}

// newerSample returns the sample that a function was installed from, if the library has other files
// for it now.
func newerSample(f *admin.FunctionDetail) *libraryItem {
	if f.Installed == nil || f.Installed.Label != "" {
		return nil
	}
	for _, s := range libraryItems() {
		if s.Name == f.Installed.Source && install.Sum(s.Name, s.Files()) != f.Installed.SHA256 {
			return &s
		}
	}
	return nil
}

// upgrade leads straight to the review, unless the new version needs other values.
func upgrade(r *request) (reply, error) {
	f, err := r.function("")
	if err != nil {
		return nil, err
	}
	s := newerSample(&f)
	if s == nil {
		return nil, invalid("the library has no newer version of this function")
	}
	files, err := install.Rename(s.Files(), s.Name, f.Name)
	if err != nil {
		return nil, err
	}
	values, _ := script.Values(f.Name, f.Files) // they parsed when they were deployed
	params, err := withValues(f.Name, files, values)
	if err != nil {
		return nil, err
	}
	c := r.newChange(funcapi.Upgrade, f.Name, params)
	c.Files, c.Lock = files, funcapi.Lock{Source: s.Name}
	return c.submit(r, nil)
}
