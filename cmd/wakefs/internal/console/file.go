package console

import (
	iofs "io/fs"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/preview"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
)

const (
	previewText     = 12 << 10 // bytes that are shown
	previewImage    = 32 << 20 // bytes of the largest image that is shown
	historyVersions = 12
	moreVersions    = 200 // when the user asks for older ones
	historyInputs   = 5   // files that are named of those that a call read
)

type fileData struct {
	place
	Gone   bool // only its provenance is left
	Mode   string
	Target string // of a symbolic link
	// Writable is set if the user may upload a new version.
	Writable    bool
	PublicLinks []publicLink // that the user may see

	Kind       preview.Kind
	Table      *preview.Table
	NotTable   error // why a function cannot read it as one
	AsText     bool  // instead of the table
	Text       string
	Cut        bool
	Unreadable error

	Results      []fileResult // the most urgent first
	StagesCut    bool         // their later stages are too many to show
	Move         *fileMove    // nil unless it is Gone
	Provenance   []fileEvent  // newest first
	NoProvenance error
	// HasOlder is set if history has more versions than the page, which ShowsMore on request.
	HasOlder, ShowsMore bool

	versions    []*fileVersion // newest first
	hasVersions bool           // even if the user may read none
}

// A fileEvent is either a version of a file, or a call that it woke.
type fileEvent struct {
	at      time.Time
	Version *fileVersion
	Call    *fileCall
}

func (r *request) file(at place) (reply, error) {
	d := &fileData{place: at, Mode: iofs.FileMode(at.Attr.Mode & fs.ModePerm).String()[1:]}
	if at.Trash {
		kept, err := r.user.files.StatKept(r.Context(), at.Path)
		if err != nil {
			return nil, err
		}
		d.Present = kept.Former
	}
	switch {
	case at.Attr.IsRegular():
		d.Unreadable = d.addPreview(r)
	case at.Attr.Mode&fs.ModeType == fs.ModeSymlink:
		d.Target, d.Unreadable = r.user.files.Readlink(r.Context(), at.Path)
	}
	if !at.Past && at.Attr.IsRegular() {
		writable, err := r.user.files.MayWrite(r.Context(), &at.Attr)
		if err != nil {
			return nil, err
		}
		d.Writable = writable && r.user.Writer()
		if err := d.addPublicLinks(r); err != nil {
			return nil, err
		}
		d.NoProvenance = d.addProvenance(r)
	}
	return &page{template: "file", Title: path.Base(d.Present), Section: "files", Live: !at.Past && !d.ShowsMore, Data: d}, nil
}

// missingFile shows the provenance of a deleted or moved file, or a folder that functions wait
// for. Otherwise it returns notFound.
func (r *request) missingFile(p string, notFound error) (reply, error) {
	d := &fileData{place: placeOf(p, fs.Attr{}), Gone: true}
	d.findUnlisted(r)
	if d.addProvenance(r) == nil && (d.newestVersion() != nil || d.Move != nil && d.Move.To != "") {
		return &page{template: "file", Title: path.Base(p), Section: "files", Live: !d.ShowsMore, Data: d}, nil
	}
	list, err := r.functions()
	if err != nil || !slices.ContainsFunc(list, func(a admin.Activity) bool { return slices.Contains(inputsOf(a.On), p) }) {
		return nil, notFound
	}
	folder := &folderData{place: d.place, Missing: true, Watchers: r.watchers(p)}
	folder.Editable = r.user.Writer()
	return &page{template: "folder", Title: path.Base(p), Section: "files", Live: true, Data: folder}, nil
}

func (d *fileData) addPreview(r *request) error {
	a, head, err := r.user.files.Head(r.Context(), d.Path, previewText)
	if err != nil {
		return err
	}
	d.Kind, _ = preview.Detect(d.Present, head)
	if d.Kind == preview.Image && a.Size > previewImage {
		d.Kind = preview.Other
		return nil
	} else if d.Kind != preview.Other {
		return nil
	}
	d.Cut = int64(len(head)) < a.Size
	text, ok := preview.Text(head, !d.Cut)
	if !ok {
		return nil
	}
	d.Text = text
	if preview.ByName(d.Present) == preview.Sheet {
		d.Table, d.NotTable = preview.ParseTable(text, !d.Cut)
		d.AsText = r.field("view") == "text"
	}
	return nil
}

// addProvenance adds what has become of a file, its versions and the calls that it woke, as far as
// the user may see them.
func (d *fileData) addProvenance(r *request) error {
	defer func() {
		slices.SortStableFunc(d.Provenance, func(a, b fileEvent) int { return b.at.Compare(a.at) })
	}()
	if err := d.addVersions(r); err != nil {
		return err
	}

	var err error
	readable := r.user.files.CheckRead(r.Context(), d.Path) == nil
	if readable {
		err = d.addResults(r, d.Path)
	} else if d.Gone {
		err = d.addMove(r)
	}
	if v := d.newestVersion(); v != nil {
		v.Moved = d.Move != nil
	}
	if err != nil {
		return err
	}
	return d.addCalls(r, readable)
}
