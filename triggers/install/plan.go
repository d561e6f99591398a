package install

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script"
)

// A Plan is what a request does: its review, and the files.
type Plan struct {
	funcapi.Plan

	// Before are the files of the live version, if any, and Files those of the new one.
	Before, Files map[string]string `json:"-"`
	Spec          *script.Spec      `json:"-"`
}

// Present is a function as a Request finds it.
type Present struct {
	Files map[string]string // as they are saved
	Lock  *funcapi.Lock     // nil if it has none
	Owner uint32
	// Live are the files of the live version, and Version is its name. Both may be empty.
	Live    map[string]string
	Version string
	Refused bool // Files are not live because the deployer has refused them
	Missing bool // its script is gone, and Files are those of Live
}

// Decide returns the plan for a request, under which the function runs as owner. now is nil if
// there is no such function. An error in the function's files is of type funcapi.ScriptErrors.
func Decide(q *funcapi.InstallRequest, now *Present, owner uint32) (*Plan, error) {
	if now != nil && now.Missing && now.Owner != owner {
		return nil, refuse(q, "the name is kept for a function of %s, whose script is missing; "+
			"choose another name, or run `wakefs function remove %s` first", userText(now.Owner), q.Name)
	}
	files, err := baseFiles(q, now)
	if err != nil {
		return nil, err
	}
	if files, err = withValues(q, files); err != nil {
		return nil, err
	}
	if now != nil {
		files = stateDefaults(q.Name, files, now.Live)
	}
	spec, err := script.Parse(q.Name, files)
	if err != nil {
		return nil, err
	}
	p := &Plan{Files: files, Spec: spec, Plan: funcapi.Plan{
		Name: q.Name, Version: spec.Version, Owner: owner, Params: spec.Params, Rights: Describe(spec, owner),
		New: now == nil,
	}}
	if q.Action != funcapi.Set {
		if err := checkFolder(q.Name, files); err != nil {
			return nil, err
		}
		p.Lock = new(q.Lock)
		p.Lock.SHA256 = Sum(q.Name, files)
	}
	if now != nil {
		p.compare(now)
	}
	if q.Action == funcapi.Install { // the user agrees to all of its rights
		p.Wider = nil
	}
	state, _ := json.Marshal([]any{p, now, q.Owner}) // it cannot fail for these
	sum := sha256.Sum256(state)
	p.Token = hex.EncodeToString(sum[:])
	switch {
	case q.Token != "" && q.Token != p.Token:
		return nil, refuse(q, "it has changed since the review, so nothing was done; try again")
	case len(p.Wider) > 0 && !q.AllowWider && !q.DryRun && q.Action != funcapi.Set:
		return nil, refuse(q, "it would get wider rights; if you agree to that, pass --allow-wider")
	}
	return p, nil
}

// compare notes how the plan differs from what is there. A version that no longer parses, and a
// function that was never live, have no rights to compare with, so all of the plan's count as
// wider.
func (p *Plan) compare(now *Present) {
	p.Previous = now.Version
	p.Before = now.Live
	unchanged := maps.Equal(p.Files, now.Live) && maps.Equal(p.Files, now.Files)
	p.Same = unchanged && !now.Refused && p.Owner == now.Owner
	old, err := script.Parse(p.Name, now.Live)
	if err != nil {
		p.Wider = slices.DeleteFunc(slices.Clone(p.Rights), func(l funcapi.ReviewLine) bool { return l.Text == "none" || l.What == "budget" })
		return
	}
	p.Changes = Changes(old, p.Spec)
	p.Wider = Wider(old, p.Spec, now.Owner, p.Owner)
}

// baseFiles returns the function's new files with the values that they start from, or the reason
// why the request may not replace what is there.
func baseFiles(q *funcapi.InstallRequest, now *Present) (map[string]string, error) {
	files := maps.Clone(q.Files)
	if q.Action != funcapi.Apply {
		delete(files, script.ParamsFile(q.Name))
	}
	mayAdd := q.Action == funcapi.Install || q.Action == funcapi.Apply
	switch {
	case !slices.Contains([]funcapi.Action{funcapi.Install, funcapi.Upgrade, funcapi.Apply, funcapi.Set}, q.Action):
		return nil, refuse(q, "the node does not know this action")
	case now == nil && mayAdd:
		return files, nil
	case now == nil:
		return nil, refuse(q, "no such function; see `wakefs function list`")
	case q.Action == funcapi.Install && !now.Missing:
		return nil, refuse(q, "the function exists; choose another --name, or use `wakefs function upgrade`")
	}
	rolledBack := now.Version != "" && !now.Refused && !maps.Equal(now.Files, now.Live)
	current := now.Files
	if rolledBack {
		current = now.Live
	}
	// The deployer keeps the live values while their file is missing, and so does a change.
	values := script.ParamsFile(q.Name)
	if now.Refused && current[values] == "" && now.Live[values] != "" {
		current = maps.Clone(current)
		current[values] = now.Live[values]
	}
	if !q.Force {
		if err := mayReplace(q, now, rolledBack); err != nil {
			return nil, err
		}
	}
	switch q.Action {
	case funcapi.Set:
		return current, nil
	case funcapi.Install, funcapi.Upgrade:
		return keepValues(q, files, current)
	}
	return files, nil
}

// mayReplace returns an error if the request would discard what only Force may.
func mayReplace(q *funcapi.InstallRequest, now *Present, rolledBack bool) error {
	switch lock := now.Lock; {
	case q.Action == funcapi.Set && rolledBack:
		return refuse(q, "it was rolled back to version %.10s, and its files still hold the version that you left; "+
			"save or upgrade it first, or pass --force to replace the files with the live version's", now.Version)
	case q.Action == funcapi.Set, q.Action == funcapi.Install, now.Missing && lock == nil:
		return nil
	case lock == nil:
		return refuse(q, "the function exists, but was not installed by this command; --force replaces it")
	case lock.Label != q.Lock.Label:
		return refuse(q, "the function was installed by %s; --force takes it over", installerOf(lock))
	case q.Action == funcapi.Upgrade && lock.SHA256 != Sum(q.Name, now.Files):
		return refuse(q, "its files were edited after they were installed, or replaced by `set --force`; "+
			"--force discards that")
	}
	return nil
}

func installerOf(l *funcapi.Lock) string {
	if l.Label == "" {
		return "`wakefs function install`"
	}
	return fmt.Sprintf("`wakefs function apply` with the label %q", l.Label)
}

// keepValues gives files the explicit values in old, except those of parameters that are gone.
func keepValues(q *funcapi.InstallRequest, files, old map[string]string) (map[string]string, error) {
	params, err := script.Params(q.Name, files)
	if err != nil {
		return nil, err
	}
	values, err := script.Values(q.Name, old)
	if err != nil || len(values) == 0 || len(params) == 0 {
		return files, err
	}
	for _, p := range params {
		delete(values, p.Name)
	}
	files[script.ParamsFile(q.Name)] = old[script.ParamsFile(q.Name)]
	return script.UnsetValues(q.Name, files, slices.Collect(maps.Keys(values))...)
}

// stateDefaults gives a function that loses its values a file which says so. The deployer never
// takes the absence of that file for a wish.
func stateDefaults(name string, files, live map[string]string) map[string]string {
	values := script.ParamsFile(name)
	if files[values] != "" || live[values] == "" || !script.CompanionsOf([]byte(files[name+".go"])).Params {
		return files
	}
	files = maps.Clone(files)
	files[values] = "# All parameters have their defaults, unless they are listed here.\n"
	return files
}

// withValues applies Reset and Values.
func withValues(q *funcapi.InstallRequest, files map[string]string) (map[string]string, error) {
	if len(q.Reset) > 0 {
		params, _ := script.Params(q.Name, files) // a wrong value may be the one to remove
		values, err := script.Values(q.Name, files)
		if err != nil {
			return nil, err
		}
		for _, name := range q.Reset {
			if _, given := values[name]; !given && valueText(params, name) == noParam {
				return nil, refuse(q, "it has no parameter %q; see `wakefs function show %s`", name, q.Name)
			}
		}
		if files, err = script.UnsetValues(q.Name, files, q.Reset...); err != nil {
			return nil, err
		}
	}
	return script.SetValues(q.Name, files, q.Values)
}

func refuse(q *funcapi.InstallRequest, format string, args ...any) error {
	return fmt.Errorf("%s: %s", q.Name, fmt.Sprintf(format, args...))
}

// Rename returns a copy of a function's files that is keyed for another name.
func Rename(files map[string]string, from, to string) (map[string]string, error) {
	renamed, compiled := make(map[string]string, len(files)), script.IsCompiled(from, files)
	for key, text := range files {
		ending, hasName := strings.CutPrefix(key, from)
		isNamesake := ending == ".go" || key == script.ParamsFile(from) || compiled && key == script.BuildFile(from)
		if hasName && isNamesake {
			key = to + ending
		}
		if _, taken := renamed[key]; taken {
			return nil, errNameOfFile(to, key)
		}
		renamed[key] = text
	}
	return renamed, nil
}
