package console

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/listing"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/script"
)

// maxColored is the size up to which a source is shown in color, which makes it three times as
// heavy.
const maxColored = 24 << 10

// A sourceFile is a script as a page shows it.
type sourceFile struct {
	Name  string
	Lines []listing.Line
	Plain string // instead of Lines
}

func sourceFileOf(name, text string) sourceFile {
	if len(text) > maxColored || path.Ext(name) != ".go" {
		return sourceFile{Name: name, Plain: text}
	}
	return sourceFile{Name: name, Lines: listing.Go(text)}
}

// sourcesOf returns the files of a function that fit on one page, beginning with the script and its
// values, and the names of the others.
func sourcesOf(name string, files map[string]string) (shown []sourceFile, others []string) {
	rank := map[string]int{name + ".go": -2, script.ParamsFile(name): -1}
	names := slices.Sorted(maps.Keys(files))
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	room := maxColored
	for _, file := range names {
		cost := len(files[file]) + 256 // for its frame
		if rank[file] == 0 && (cost > room || strings.HasPrefix(file, "vendor/")) {
			others = append(others, file)
			continue
		}
		room -= cost
		shown = append(shown, sourceFileOf(file, files[file]))
	}
	return shown, others
}

// maxDiff is how many bytes and lines of a difference a page shows.
const maxDiff, maxDiffLines = 24 << 10, 600

// A diff is the start of a unified diff.
type diff struct {
	Spans []listing.Span
	More  int // lines that are left out
}

func diffOf(text string) (d diff) {
	var shown strings.Builder
	lines := 0
	for line := range strings.Lines(text) {
		lines++
		if d.More > 0 || lines > maxDiffLines || shown.Len()+len(line) > maxDiff {
			d.More++
		} else {
			shown.WriteString(line)
		}
	}
	if text != "" {
		d.Spans = listing.Diff(shown.String())
	}
	return d
}

// version returns the URL's function with the files of a version, or of the live one, and that
// version in full. A function may have had other owners, whose scripts stay theirs.
func (r *request) version(prefix string) (f admin.FunctionDetail, version string, err error) {
	if f, err = r.function(prefix); err != nil {
		return f, "", err
	}
	if !r.user.Scripts() {
		return f, "", forbidden("the source needs a key for the bucket triggers; ask an administrator for one")
	}
	i := slices.IndexFunc(f.Versions, func(v admin.Version) bool { return strings.HasPrefix(v.Version, cmp.Or(prefix, f.Version)) })
	if i < 0 {
		return f, "", missing("the function has no version yet, because its script was refused")
	}
	version = f.Versions[i].Version
	if r.user.Viewer() || version == f.Version {
		return f, version, nil
	}
	own, err := r.deployedByOwner(&f, version)
	if err == nil && !own {
		err = forbidden("the log does not show that this version was yours; an administrator can see it")
	}
	return f, version, err
}

// deployedByOwner reports whether the log shows that a version has been live for the function's
// present owner. The metadata does not record that.
func (r *request) deployedByOwner(f *admin.FunctionDetail, version string) (bool, error) {
	// A deployment has the path of the script.
	list, err := r.search(admin.LogsRequest{Trigger: f.Name, Grep: `^/triggers/.*\.go$`})
	return slices.ContainsFunc(list, func(e admin.Entry) bool {
		return e.Result == funcapi.ResultDeployed && e.Version == version && e.Owner != nil && *e.Owner == f.Owner
	}), err
}

type sourceData struct {
	admin.FunctionDetail
	Shown, Before string
	Sources       []sourceFile
	Others        part[string] // the names of the files that are not shown
	Diff          diff
}

func source(r *request) (reply, error) {
	f, version, err := r.version(r.field("version"))
	if err != nil {
		return nil, err
	}
	d := &sourceData{FunctionDetail: f, Shown: version}
	p := &page{template: "source", Title: "Source of " + f.Name, Section: "functions", Data: d}
	if name := r.field("file"); name != "" {
		text, ok := f.Files[name]
		if !ok {
			return nil, missing("the version has no such file")
		}
		d.Sources = []sourceFile{sourceFileOf(name, text)}
		return p, nil
	}
	var others []string
	d.Sources, others = sourcesOf(f.Name, f.Files)
	d.Others = paginate(r, "page", others, filesListed)
	slices.SortStableFunc(d.Versions, func(a, b admin.Version) int { return b.Saved.Compare(a.Saved) })
	if i := slices.IndexFunc(d.Versions, func(v admin.Version) bool { return v.Version == version }); i+1 < len(d.Versions) {
		// it may be another owner's
		if old, before, err := r.version(d.Versions[i+1].Version); err == nil {
			text, err := admin.Diff(short(before), short(version), old.Files, f.Files)
			if err != nil {
				return nil, err
			}
			d.Before, d.Diff = before, diffOf(text)
		}
	}
	return p, nil
}
