package console

import (
	"errors"
	"net/http"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file has the form of a function's parameters.

// An input is a parameter in a form.
type input struct {
	funcapi.Param        // as it is now
	Text          string // what the user has entered, or else the parameter's value
	Problem       error
}

// Field returns the input's name in the form.
func (in *input) Field() string { return "value." + in.Name }

// Fixed reports whether a browser would change the value, which it therefore does not get.
func (in *input) Fixed() bool {
	breaks := slices.Contains([]byte(in.Text), '\n')
	return breaks || string(funcapi.AppendPrintable(nil, []byte(in.Text))) != in.Text
}

// kindHints say what a parameter of each kind or type takes.
var kindHints = map[string]struct{ Label, Example string }{
	"folder":   {"folder", "/folder"},
	"url":      {"web address", "https://example.com/path"},
	"host":     {"host and port", "example.com:443"},
	"duration": {"duration", "90s, 15m or 48h"},
	"size":     {"size", "500MiB or 2GiB"},
	"schedule": {"schedule", "@daily or 0 3 * * *"},
	"secret":   {"the name of a secret, not its value", ""},
}

// Hint returns what the input takes.
func (in *input) Hint() any { return kindHints[in.Kind] }

// inputs returns the parameters with what a POST says about them. One that the request does not
// mention keeps its value.
func (r *request) inputs(params []funcapi.Param) (inputs []*input) {
	for _, p := range params {
		in := &input{Param: p, Text: p.Value}
		inputs = append(inputs, in)
		if r.Method != http.MethodPost {
			continue
		}
		if entered := r.PostForm[in.Field()]; len(entered) > 0 {
			in.Text = entered[len(entered)-1] // a checkbox follows its hidden "false"
		}
		value, err := script.CheckValue(&p, in.Text)
		switch {
		case in.Text == "" && (err != nil || p.Required && !p.Set):
			in.Problem = errors.New("it needs a value")
		case err != nil:
			in.Problem = err
		case in.Fixed() && in.Text != p.Value:
			in.Problem = errors.New("it has control characters; set such a value in a shell")
		default:
			in.Text = value
		}
		if in.Problem == nil && in.Kind == "folder" {
			in.Problem = r.checkFolderValue(in.Text)
		}
	}
	return inputs
}

// checkFolderValue returns an error if the user finds a file in the place of a folder, or above it.
// The folder itself need not exist yet.
func (r *request) checkFolderValue(p string) error {
	for ; path.IsAbs(p) && p != "/"; p = path.Dir(p) {
		if a, err := r.user.files.Stat(r.Context(), p); err == nil && a.IsRegular() {
			return invalid("%s is a file; name a folder", p)
		}
	}
	return nil
}

// addValues puts the changed inputs into a request. One that has its default again is reset, so
// that it follows the defaults of later versions.
func addValues(q *funcapi.InstallRequest, inputs []*input) {
	q.Values = map[string]string{}
	for _, in := range inputs {
		switch {
		case in.Text == in.Value:
		case in.Text == in.Default && !in.Required:
			q.Reset = append(q.Reset, in.Name)
		default:
			q.Values[in.Name] = in.Text
		}
	}
}

// withValues returns the parameters of a function's files, with explicit values. Those may be
// invalid, since the form is where they are corrected.
func withValues(name string, files, values map[string]string) ([]funcapi.Param, error) {
	params, err := script.Params(name, files)
	if params == nil {
		return nil, err
	}
	for i := range params {
		if value, ok := values[params[i].Name]; ok {
			params[i].Value, params[i].Set = value, true
		}
	}
	return params, nil
}
