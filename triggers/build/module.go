package build

import (
	"cmp"
	"errors"
	"fmt"
	"go/version"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers"
	"github.com/wakefs/wakefs/triggers/script"
)

const (
	ownModule = "github.com/wakefs/wakefs"
	minGo     = "1.27.0"
	sumFile   = "go.sum"
)

// ownRequirements are the modules that triggers.GuestSource imports, as in our go.mod.
var ownRequirements = map[string]string{
	"github.com/bmatcuk/doublestar/v4": "v4.10.9",
	"golang.org/x/image":               "v0.49.0",
	"golang.org/x/text":                "v0.45.0",
}

// ModuleText returns the go.mod of a new function.
func ModuleText(name string) string {
	return fmt.Sprintf("module example.com/%s\n\ngo %s\n", name, minGo)
}

// writeModule fills the temporary folder, and returns the go.mod that it has written.
func (c *compiler) writeModule(o *Options, sources map[string]string) (*modfile.File, error) {
	m, err := modfile.Parse(script.ModuleFile, []byte(cmp.Or(sources[script.ModuleFile], ModuleText("function"))), nil)
	if err != nil {
		return nil, err
	}
	if err := c.warnOfWorkspace(o.Folder); err != nil {
		return nil, err
	}
	if err := useOwnModule(m); err != nil {
		return nil, err
	}
	if err := c.useVendor(m, o.Folder); err != nil {
		return nil, err
	}

	m.Cleanup()
	text, err := m.Format()
	if err != nil {
		return nil, err
	}
	sources[script.ModuleFile] = string(text)
	for name, text := range sources {
		if err := writeFile(filepath.Join(c.functionDir(), name), text); err != nil {
			return nil, err
		}
	}
	return m, c.writeOwnModule()
}

func writeFile(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o644)
}

// useOwnModule makes a go.mod take wakefs from the temporary folder. It refuses other folders that
// are not the function's, since its version would not have their code.
func useOwnModule(m *modfile.File) error {
	for _, r := range slices.Clone(m.Replace) {
		leaves := r.New.Version == "" && !filepath.IsLocal(r.New.Path)
		if r.Old.Path == ownModule {
			if err := m.DropReplace(r.Old.Path, r.Old.Version); err != nil {
				return err
			}
		} else if leaves {
			return funcapi.ScriptErrors{{File: script.ModuleFile, Line: r.Syntax.Start.Line, Col: 1, Msg: fmt.Sprintf(
				"%s is replaced by %s, which is outside the function's folder; move it there, or require a version",
				r.Old.Path, r.New.Path)}}
		}
	}

	m.DropToolchainStmt()
	if m.Go == nil || version.Compare("go"+m.Go.Version, "go"+minGo) < 0 {
		if err := m.AddGoStmt(minGo); err != nil {
			return err
		}
	}
	return errors.Join(m.AddRequire(ownModule, "v0.0.0"), m.AddReplace(ownModule, "", "../wakefs", ""))
}

// writeOwnModule writes the part of wakefs that a function contains.
func (c *compiler) writeOwnModule() error {
	dir := filepath.Join(c.temp, "wakefs")
	if err := os.CopyFS(filepath.Join(dir, "triggers"), triggers.GuestSource()); err != nil {
		return err
	}

	text := "module " + ownModule + "\n\ngo " + minGo + "\n"
	for module, version := range ownRequirements {
		text += fmt.Sprintf("require %s %s\n", module, version)
	}
	return writeFile(filepath.Join(dir, script.ModuleFile), text)
}

// pin deals with the modules that the go command has had to add to the written go.mod, and whose
// versions the function's go.sum does not fix either.
func (c *compiler) pin(written *modfile.File, o *Options, r *Result) error {
	text, err := os.ReadFile(filepath.Join(c.functionDir(), script.ModuleFile))
	if err != nil {
		return err
	}
	used, err := modfile.Parse(script.ModuleFile, text, nil)
	if err != nil {
		return err
	}

	sums := "\n" + o.Files[sumFile]
	added := slices.DeleteFunc(used.Require, func(need *modfile.Require) bool {
		required := func(had *modfile.Require) bool { return had.Mod.Path == need.Mod.Path }
		summed := strings.Contains(sums, "\n"+need.Mod.Path+" "+need.Mod.Version+" ")
		return ownRequirements[need.Mod.Path] != "" || slices.ContainsFunc(written.Require, required) || summed && need.Indirect
	})
	switch {
	case len(added) == 0:
		return nil
	case !o.Pin:
		return fmt.Errorf("%s uses %s, but has no go.mod that fixes its version; its author must run "+
			"`wakefs function build` in its folder, which adds that", o.Name, added[0].Mod.Path)
	}

	m, err := modfile.Parse(script.ModuleFile, []byte(cmp.Or(o.Files[script.ModuleFile], ModuleText(o.Name))), nil)
	if err != nil {
		return err
	}
	for _, need := range added {
		m.AddNewRequire(need.Mod.Path, need.Mod.Version, need.Indirect)
		if !need.Indirect {
			r.Pinned = append(r.Pinned, need.Mod.String())
		}
	}
	m.SortBlocks()
	if text, err = m.Format(); err != nil {
		return err
	}
	r.Files[script.ModuleFile] = string(text)

	text, err = os.ReadFile(filepath.Join(c.functionDir(), sumFile))
	r.Files[sumFile] = string(text)
	return err
}
