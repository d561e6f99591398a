package trial

import (
	"context"
	iofs "io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// maxSamples bounds the bytes of a folder of samples, which is held in memory.
const maxSamples = 1 << 30

// wakes reports whether an event would wake the script.
func wakes(prog *script.Program, typ fs.EventType, at string) bool {
	if typ == fs.EventEvery {
		return prog.Spec.Every != ""
	}
	return prog.Spec.Wakes(wake.EventType(typ.String()), at, "") && at != deploy.Dir &&
		!strings.HasPrefix(at, deploy.Dir+"/")
}

// defaultEvent returns the event type to use when none is given.
func defaultEvent(spec *script.Spec) wake.EventType {
	if len(spec.Rules) == 0 {
		return wake.Every
	}
	for _, r := range spec.Rules {
		if slices.Contains(r.Events, wake.Arrive) {
			return wake.Arrive
		}
	}
	return spec.Rules[0].Events[0]
}

// events copies the samples into the file system and returns the events for the script. For a
// folder, that is one for each file that would wake it.
func (o *Options) events(ctx context.Context, s *scratch, prog *script.Program) ([]fs.Event, error) {
	typ := fs.ParseEventType(o.Event)
	switch o.Event {
	case script.Ready:
		typ = fs.EventArrive
	case "":
		typ = fs.ParseEventType(string(defaultEvent(prog.Spec)))
	}
	if typ == 0 {
		return nil, badOption("--event %s: one of %s", o.Event, strings.Join(fs.EventNames[:], ", "))
	}
	clock := fs.Event{Type: typ, Time: now()}
	if o.File == "" {
		if typ != fs.EventEvery {
			return nil, badOption("--file is missing: give a sample file, or a folder of samples")
		}
		return []fs.Event{clock}, nil
	}
	if o.As != "" && !strings.HasPrefix(o.As, "/") {
		return nil, badOption("--as %s: expected an absolute path within the file system", o.As)
	}
	files, folder, err := samplesAt(o.File)
	if err != nil {
		return nil, err
	}
	root := o.As
	onlyFolders := !slices.ContainsFunc(prog.Spec.Rules, func(r script.Rule) bool { return !r.SelectsFolders() })
	if !folder && onlyFolders && typ != fs.EventEvery {
		return nil, badOption("--file %s: %s handles folders; give a folder as the sample", o.File, prog.Spec.Name)
	}
	switch {
	case root != "":
	case folder && placeForFolder(prog.Spec, o.File) != "":
		root = placeForFolder(prog.Spec, o.File)
	case folder:
		root = rootFor(prog, typ, filepath.Base(o.File), files)
	default:
		root = PlaceFor(prog, wake.EventType(typ.String()), filepath.Base(o.File))
	}
	var events []fs.Event
	var arrivals []sample
	for _, f := range files {
		at := path.Join(root, f.name)
		if folder { // a single file gets the current time
			s.date = f.info.ModTime().UnixNano()
		}
		ev, err := s.put(ctx, at, f, typ)
		if err != nil {
			return nil, err
		}
		if folder && !wakes(prog, typ, at) {
			continue
		}
		events = append(events, ev)
		if typ == fs.EventArrive {
			arrivals = append(arrivals, f)
		}
	}
	s.date = 0

	for _, f := range arrivals {
		if err := s.putMates(ctx, prog.Spec, path.Join(root, f.name), f); err != nil {
			return nil, err
		}
	}
	if typ == fs.EventEvery {
		return []fs.Event{clock}, nil
	}
	if len(events) == 0 {
		return nil, badOption("none of the %d files would wake %s, which wakes for: %s; "+
			"they were placed at %s, and --as changes that", len(files), prog.Spec.Name, rulesOf(prog), root)
	}
	return s.asFolders(ctx, prog.Spec, events)
}

// sample is a file on the host.
type sample struct {
	local string
	name  string // slash-separated path within the folder of samples; empty for a single file
	info  iofs.FileInfo
}

// samplesAt lists a file, or all files below a folder.
func samplesAt(at string) (files []sample, folder bool, err error) {
	st, err := os.Stat(at)
	if err != nil {
		return nil, false, err
	}
	if !st.IsDir() {
		return []sample{{local: at, info: st}}, false, nil
	}
	size := int64(0)
	err = filepath.WalkDir(at, func(p string, d iofs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := os.Stat(p) // follows symbolic links
		if err != nil || !info.Mode().IsRegular() {
			return err
		}
		size += info.Size()
		if size > maxSamples {
			return badOption("--file %s: the samples exceed %d MiB and must fit in memory; give fewer", at, maxSamples>>20)
		}
		name, err := filepath.Rel(at, p)
		files = append(files, sample{p, filepath.ToSlash(name), info})
		return err
	})
	return files, true, err
}

// rootFor returns the path at which the most files of a folder of samples wake the script. If none
// does, the folder goes into the root under its own name.
func rootFor(prog *script.Program, typ fs.EventType, name string, files []sample) string {
	best, most := path.Join("/", name), 0
	tried := make(map[string]bool)
	try := func(root string) {
		if tried[root] {
			return
		}
		tried[root] = true
		n := 0
		for _, f := range files {
			if wakes(prog, typ, path.Join(root, f.name)) {
				n++
			}
		}
		if n > most {
			best, most = root, n
		}
	}
	if typ == fs.EventEvery {
		return best
	}
	for _, f := range files[:min(len(files), 100)] {
		at := path.Dir(PlaceFor(prog, wake.EventType(typ.String()), path.Base(f.name)))
		for try(at); at != "/"; try(at) { // the samples may contain folders that the rules name
			at = path.Dir(at)
		}
	}
	return best
}

// put writes a sample into the file system and returns its event.
func (s *scratch) put(ctx context.Context, at string, f sample, typ fs.EventType) (ev fs.Event, err error) {
	data, err := os.ReadFile(f.local)
	if err != nil {
		return ev, err
	}
	if _, err := s.files.MkdirAll(ctx, &s.me, path.Dir(at), 0o755); err != nil {
		return ev, err
	}
	if err := s.files.WriteFile(ctx, &s.me, at, data, 0o644); err != nil {
		return ev, err
	}
	attr, err := s.files.Resolve(ctx, at, true)
	if err != nil {
		return ev, err
	}
	return fs.Event{
		Type: typ, Time: now(), Path: at, Ino: attr.Ino, Mode: attr.Mode, Version: attr.Version, Size: attr.Size,
		UID: attr.UID, GID: attr.GID,
	}, nil
}
