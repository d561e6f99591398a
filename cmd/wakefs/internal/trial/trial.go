// Package trial runs a script without a node: in the same sandbox as a cluster uses, on an
// in-memory file system that holds only sample files.
package trial

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/build"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

// Options select a script and its input.
type Options struct {
	Script string // a script, or the folder of a function of several files
	File   string // a sample file or a folder of them; empty for a scheduled event
	As     string // the sample's path in the file system; empty for one that wakes the script
	Event  string // the event type; empty for arrive or, failing that, the script's first

	Values   *Values   // nil to use only those beside the script
	Programs *Programs // nil if the script's programs need no settings
	Log      io.Writer // receives the warnings of a build; may be nil
	Mount    Mount     // needed for a function with an image
}

// A Mount shows wakefs on this machine.
type Mount interface {
	// Locate returns the local path of an existing file or folder of wakefs, or "".
	Locate(path string) string
}

// Values are values of a script's parameters, by name.
type Values map[string]string

// OptionError reports an invalid option.
type OptionError struct{ msg string }

func (e *OptionError) Error() string { return e.msg }

func badOption(format string, args ...any) error { return &OptionError{fmt.Sprintf(format, args...)} }

func now() int64 { return time.Now().UnixNano() }

// Run calls the script as a cluster would, and passes the result of each call to report. All
// samples exist before the first call, and each call sees what earlier ones wrote. Failed calls are
// reported too, and make Run return an error.
func (o *Options) Run(ctx context.Context, report func(*admin.Trial)) error {
	local, err := ReadScript(o.Script)
	if err != nil {
		return err
	}
	name, files := local.Name, local.Files
	if o.Values != nil && len(*o.Values) > 0 {
		if files, err = script.SetValues(name, files, *o.Values); err != nil {
			return err
		}
	}
	prog, err := o.compile(ctx, name, files, local.Folder)
	if err != nil {
		return err
	}
	prog.Spec = prog.Spec.AsCalled()
	s, err := newScratch(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	images, release, err := o.openImage(ctx, prog.Spec)
	if err != nil {
		return err
	}
	defer release()
	if err := o.putVolumes(ctx, s, prog.Spec); err != nil {
		return err
	}
	events, err := o.events(ctx, s, prog)
	if err != nil {
		return err
	}
	pool, err := o.newPool(prog, images)
	if err != nil {
		return err
	}
	defer pool.Close()
	if err := s.putCompanions(ctx, o.Script); err != nil {
		return err
	}
	if err := o.putPrograms(ctx, s, prog); err != nil {
		return err
	}
	calls := slices.Collect(slices.Chunk(events, max(1, prog.Spec.Batch)))
	var failures []error
	for _, call := range calls {
		before, err := s.tree(ctx)
		if err != nil {
			return err
		}
		entry, failure := s.tryAllSteps(ctx, pool, prog, call)
		res := &admin.Trial{Entry: entry, Asleep: whyAsleep(prog, &call[0])}
		res.Time = time.Now()
		if failure == nil {
			res.Files, err = s.changed(ctx, before)
		}
		report(res)
		switch {
		case err != nil:
			return err
		case failure != nil && (len(calls) == 1 || ctx.Err() != nil):
			return fmt.Errorf("%s: %w", name, failure)
		case failure != nil:
			failures = append(failures, fmt.Errorf("  %q: %w", entry.Path, failure))
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("%s failed in %d of %d calls:\n%w", name, len(failures), len(calls), errors.Join(failures...))
	}
	return nil
}

// maxSteps is after how many steps a trial ends. A cluster has no such limit.
const maxSteps = 100

// tryAllSteps calls a script until it asks for no further step. The entry is that of the last, with
// the output of all.
func (s *scratch) tryAllSteps(ctx context.Context, pool run.Pool, prog *script.Program, call []fs.Event) (funcapi.Entry, error) {
	output := ""
	for {
		entry, failure := run.Try(ctx, s.meta, s.files.Stripes(), pool, now, prog, call...)
		output += entry.Output
		if failure == nil && entry.Again && entry.Step+1 < maxSteps {
			call[0].Step++
			continue
		}

		entry.Output = output
		if text := entry.StepText(); text != "" {
			entry.Output += text + "\n"
		}
		if failure == nil && entry.Again {
			entry.Output += "wakefs: a trial ends here, and a cluster would go on\n"
		}
		return entry, failure
	}
}

// compile is script.Compile. It builds a compiled function for this machine, and stores nothing.
func (o *Options) compile(ctx context.Context, name string, files map[string]string, folder string) (*script.Program, error) {
	if !script.IsCompiled(name, files) {
		return script.Compile(name, files)
	}

	built, err := build.Run(ctx, build.Options{
		Name: name, Files: files, Folder: folder, Architectures: []string{runtime.GOARCH}, Pin: true, Log: o.Log,
	})
	if err != nil {
		return nil, err
	}
	prog, err := script.Compile(name, built.Files)
	if err != nil {
		return nil, err
	}
	return built.Attach(prog)
}

// A Script is a function on this machine.
type Script struct {
	Name   string
	Files  map[string]string
	Folder string // empty unless it has one of its own
}

// ReadScript reads a script from the host: a file, or the folder of a function of several files.
func ReadScript(at string) (*Script, error) {
	at, err := filepath.Abs(at)
	if err != nil {
		return nil, err
	}
	if deploy.IsMain(at) {
		at = filepath.Dir(at)
	}
	s := new(Script)
	name := strings.TrimSuffix(filepath.Base(at), ".go")
	info, err := os.Stat(at)
	if err != nil {
		return nil, err
	}
	main, open := filepath.Base(at), layout.Open
	if info.IsDir() {
		main, open, s.Folder = name+".go", layout.OpenFolder, at
		if _, err := os.Stat(filepath.Join(at, main)); err != nil {
			return nil, badOption("%s: a function's folder must contain %s", at, main)
		}
	} else {
		at = filepath.Dir(at)
	}
	folder := layout.Local(at)
	f, err := open(folder, main)
	if err != nil {
		return nil, err
	}
	s.Name = f.Name
	s.Files, err = f.Read(folder)
	return s, err
}

// whyAsleep explains why the event would not wake the script, or returns "" if it would.
func whyAsleep(prog *script.Program, ev *fs.Event) string {
	if ev.IsFolderArrival() || wakes(prog, ev.Type, ev.Path) {
		return ""
	}
	what := "the schedule"
	if ev.Type != fs.EventEvery {
		what = fmt.Sprintf("%s %q", ev.Type, ev.Path)
	}
	return fmt.Sprintf("%s would not wake %s, which wakes for: %s", what, prog.Spec.Name, rulesOf(prog))
}

// rulesOf formats what wakes a script.
func rulesOf(prog *script.Program) string {
	t := registry.Registration(prog)
	return strings.Join(registry.RuleTexts(&t), "; ")
}
