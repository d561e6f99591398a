package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Programs has the settings of a node for programs. Those that a script names are allowed anyway.
type Programs struct{ AllowRun, RunPath []string }

// newPool returns a pool that can run the programs which the script names.
func (o *Options) newPool(prog *script.Program, images *worker.ImageCache) (*worker.Pool, error) {
	settings := cmp.Or(o.Programs, new(Programs))
	allow := slices.DeleteFunc(slices.Clone(settings.AllowRun), script.IsProgramFile)
	for _, name := range prog.Spec.Run {
		if script.IsProgramFile(name) || prog.Spec.RunFiles[name] != "" {
			continue
		}
		if !slices.ContainsFunc(settings.AllowRun, func(given string) bool { return strings.HasPrefix(given, name+"=") }) {
			allow = append(allow, name)
		}
	}
	programs, err := worker.AllowPrograms(allow, settings.RunPath)
	if err != nil {
		return nil, badOption("%v", err)
	}
	if err := allowDeclared(programs, prog.Spec); err != nil {
		return nil, badOption("%v", err)
	}
	sandbox := worker.Sandbox{Loopback: true, Files: true}
	if prog.Spec.Scratch > 0 {
		sandbox.Scratch = os.TempDir()
	}
	programs.Allow(sandbox)
	programs.CompareHome(os.Getenv("HOME"))
	return worker.NewPool(worker.Options{Programs: programs, Images: images}), nil
}

// allowDeclared allows the environment that a script declares.
func allowDeclared(programs *worker.Programs, spec *script.Spec) error {
	var files []string
	for name, file := range spec.RunFiles {
		files = append(files, name+"="+file)
	}

	targets := make(map[string]string)
	for _, at := range spec.NodePaths {
		target, err := worker.ResolvePath(at)
		if errors.Is(err, worker.ErrPathHangs) {
			return err
		}
		if err != nil {
			return fmt.Errorf("the function needs %s; install that on this machine: %w", at, err)
		}
		targets[at] = target
	}
	return programs.AllowDeclared(files, targets, nil)
}

// putPrograms copies the programs that a script runs from the file system to their paths. The
// settings say which local file each is.
func (o *Options) putPrograms(ctx context.Context, s *scratch, prog *script.Program) error {
	given := cmp.Or(o.Programs, new(Programs)).AllowRun
	for _, at := range prog.Spec.Run {
		if !script.IsProgramFile(at) {
			continue
		}
		i := slices.IndexFunc(given, func(setting string) bool { return strings.HasPrefix(setting, at+"=") })
		if i < 0 {
			return badOption("the script runs %s, which is kept in wakefs; pass a local copy with --allow-run %[1]s=FILE", at)
		}
		data, err := os.ReadFile(strings.TrimPrefix(given[i], at+"="))
		if err != nil {
			return err
		}
		if _, err := s.files.MkdirAll(ctx, &s.me, path.Dir(at), 0o755); err != nil {
			return err
		}
		if err := s.files.WriteFile(ctx, &s.me, at, data, 0o755); err != nil {
			return err
		}
	}
	return nil
}

// putCompanions copies the files that a script may read by their paths in deploy.Dir: the other
// files in the folder of a function of several files, or else those named like the script, such as
// stats.py for stats.go.
func (s *scratch) putCompanions(ctx context.Context, scriptPath string) error {
	at, err := filepath.Abs(scriptPath)
	if err != nil {
		return err
	}
	if deploy.IsMain(at) {
		at = filepath.Dir(at)
	}
	name := strings.TrimSuffix(filepath.Base(at), ".go")
	dir, targets, prefix := filepath.Dir(at), []string{deploy.Dir}, name+"."
	if info, err := os.Stat(at); err == nil && info.IsDir() {
		// A folder with one script may be deployed whole, or its files may be copied.
		dir, targets, prefix = at, append(targets, path.Join(deploy.Dir, name)), ""
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || !info.Mode().IsRegular() || info.Size() > maxCompanion ||
			!strings.HasPrefix(e.Name(), prefix) || strings.HasSuffix(e.Name(), ".go") {
			continue
		}
		for _, target := range targets {
			_, err := s.put(ctx, path.Join(target, e.Name()), sample{local: filepath.Join(dir, e.Name())}, fs.EventArrive)
			if err != nil {
				return fmt.Errorf("copy %s next to the script: %w", e.Name(), err)
			}
		}
	}
	return nil
}

// maxCompanion is the size in bytes above which a file next to a script is taken for a sample.
const maxCompanion = 16 << 20
