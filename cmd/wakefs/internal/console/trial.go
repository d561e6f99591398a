package console

import (
	"encoding/base64"
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// A trialResult is a file that a trial would have written.
type trialResult struct {
	funcapi.PreviewFile
	Picture string // the image in base64, which the script draws
}

func (r *request) trialResults(tried *admin.Tried) (list []trialResult) {
	for _, f := range tried.Files {
		result := trialResult{PreviewFile: f}
		if r.Header.Get(scriptHeader) != "" {
			result.Picture = base64.StdEncoding.EncodeToString(f.Image)
		}
		list = append(list, result)
	}
	return list
}

// pickerPage is how many entries the file picker shows at once.
const pickerPage = 50

type pickerData struct {
	Folder         string
	Folders, Files []string // paths
	Later          bool     // it is not the first page
	After          string   // the name after which the next page begins, if there is one
}

// pickFile lists the folder nearest to a path that the user may read, to choose a trial's file.
func pickFile(r *request) (reply, error) {
	d := &pickerData{Folder: r.filePath(), Later: r.field("after") != ""}
	list, more, err := r.user.files.List(r.Context(), d.Folder, r.field("after"), pickerPage)
	for r.Form.Has("near") && d.Folder != "/" && err != nil && !fs.Undecided(err) {
		d.Folder = path.Dir(d.Folder)
		list, more, err = r.user.files.List(r.Context(), d.Folder, "", pickerPage)
	}
	for _, e := range list {
		if p := path.Join(d.Folder, e.Name); e.Attr.IsDir() {
			d.Folders = append(d.Folders, p)
		} else if e.Attr.IsRegular() {
			d.Files = append(d.Files, p)
		}
		if more {
			d.After = e.Name
		}
	}
	return &page{template: "picker", Title: "Choose a file", Section: "functions", Data: d}, err
}
