// Gives each office document and PDF below In a folder in Out: a.docx gets a.docx/page.png with the
// first page, a.docx/text.txt with all text, and a PDF.
//
// It needs a node with LibreOffice and poppler:
//
//	apt install libreoffice-nogui poppler-utils
//	wakefs function allow preview
//
//wake:on ready ${In}/**/*.{pdf,PDF,doc,DOC,docx,odt,rtf,xls,XLS,xlsx,ods,ppt,PPT,pptx,odp}
//wake:on attrib ${In}/**
//wake:ignore own
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:allow run soffice pdftoppm pdftotext
package preview

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the documents arrive.
	//
	//wake:param folder
	In = "/office"
	// Where their previews go.
	//
	//wake:param folder
	Out = "/previews"
	// The longer side of the first page's picture, in pixels.
	//
	//wake:param
	Size = 1200
)

// Handle makes the preview of one document.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: func(source string) ([]string, error) { return resultsOf(c, source) }})
	}

	dir := folderOf(c, e.Path)
	err := render(c, e, dir)
	if errors.Is(err, errUnreadable) {
		c.Log(err)
		return errors.Join(c.RemoveAll(dir), c.Reject(e, "it cannot be opened; it may be damaged or have a password"))
	}
	return err
}

// errUnreadable means that a program has failed on the document, and would again.
var errUnreadable = errors.New("no preview")

// render fills the folder of a document.
func render(c *wake.Context, e wake.Event, dir string) error {
	// Unlike a folder from MkdirAll, one made for a result can be deleted by the users of Out.
	empty := path.Join(dir, "empty")
	if err := errors.Join(c.RemoveAll(dir), c.WriteFileFrom(empty, nil, e.Path), c.Remove(empty)); err != nil {
		return err
	}
	pdf := e.Path
	if ext := path.Ext(e.Name); !strings.EqualFold(ext, ".pdf") {
		// A program sees all of a folder that it is given, so each document has its own.
		if err := run(c, e, "soffice", "--headless", "--convert-to", "pdf", "--outdir", dir, e.Path); err != nil {
			return err
		}
		pdf = path.Join(dir, strings.TrimSuffix(e.Name, ext)+".pdf")
		if _, err := c.Stat(pdf); errors.Is(err, fs.ErrNotExist) { // it reports success anyway
			return fmt.Errorf("%w: LibreOffice cannot read %s: it is damaged, has a password, "+
				"or needs a part of LibreOffice that is not installed", errUnreadable, e.Path)
		}
	}
	if err := run(c, e, "pdftoppm", "-png", "-singlefile", "-scale-to", strconv.Itoa(Size), pdf, dir+"/page"); err != nil {
		return err
	}
	return run(c, e, "pdftotext", "-layout", pdf, dir+"/text.txt")
}

// resultsOf returns the files in the folder of a document.
func resultsOf(c *wake.Context, source string) (results []string, err error) {
	dir := folderOf(c, source)
	if info, err := c.Lstat(dir); err != nil || !info.IsDir() {
		return nil, nil
	}

	entries, err := c.ReadDir(dir)
	for _, entry := range entries {
		results = append(results, path.Join(dir, entry.Name()))
	}
	return results, err
}

func folderOf(c *wake.Context, document string) string {
	dir := path.Join(Out, strings.TrimPrefix(document, In))
	if info, err := c.Lstat(dir); err == nil && info.Mode().IsRegular() {
		dir += ".preview" // Out overlaps In, and a document has that name
	}
	return dir
}

// run runs a program whose results only the readers of the document may read.
func run(c *wake.Context, e wake.Event, name string, args ...string) error {
	cmd := c.Command(name, args...)
	cmd.From = []string{e.Path}
	err := cmd.Run()
	var exit *wake.ExitError
	if errors.As(err, &exit) && exit.Code > 0 {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return err
}
