// Extracts the text of the documents below In into Out, where tools like grep can search it. It
// reads PDF, .docx and .odt files, and text files inside .zip archives. Removing a document removes
// its text, and making it private does the same to its text.
//
// In a PDF it reads uncompressed and Flate-compressed streams, and maps character codes with each
// font's ToUnicode table, or else as Latin-1. That covers most output of office suites, browsers
// and TeX, but not scanned or encrypted documents. Where it has reason to doubt its result, it says
// so in the log and in the last line of the text. The sample preview reads such files with poppler.
//
//wake:on ready,remove,rename ${In}/**/*.{pdf,zip,docx,odt,PDF,ZIP,DOCX,ODT}
//wake:on attrib ${In}/**
//wake:allow read ${In}
//wake:allow write ${Out}
//wake:budget cpu=120s wall=300s memory=256MiB read=256MiB write=64MiB ops=10000
package textract

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the documents arrive.
	//
	//wake:param folder
	In = "/documents"
	// Where their text goes.
	//
	//wake:param folder
	Out = "/text"
	// The encoding of archived texts without a byte order mark, such as windows-1252 or shift_jis.
	//
	//wake:param encoding
	Encoding = "utf-8"
)

const (
	maxDocument = 100 << 20 // maximum document size, in bytes
	maxText     = 32 << 20  // maximum bytes to decompress: a small file can expand to terabytes
)

// Handle updates a document's text to match the document's current state.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: Out, Of: resultsOf})
	}
	if err := c.SetEncoding(Encoding); err != nil {
		return err
	}

	document, result := e.Path, resultOf(e.Path)
	if !strings.HasPrefix(document, strings.TrimSuffix(In, "/")+"/") {
		return nil
	}
	text, doubt, err := extract(c, document)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c.RemoveAll(result)
	case errors.Is(err, errNoText):
		c.Logf("%s: %v", document, err) // a retry would not help
		why := strings.TrimPrefix(err.Error(), errNoText.Error()+": ")
		return errors.Join(c.RemoveAll(result), c.Reject(e, "its text cannot be read: "+why))
	case err != nil:
		return err
	case !strings.ContainsFunc(text, readable):
		c.Logf("no text found in %s", document)
		return errors.Join(c.RemoveAll(result), c.Reject(e, "no text was found in it; it may have only pictures"))
	case doubt != "":
		c.Logf("%s: %s", document, doubt)
		text += "[textract: " + doubt + "]\n"
	}
	return c.WriteFileFrom(result, []byte(text), document)
}

func resultsOf(source string) ([]string, error) {
	return []string{resultOf(source)}, nil
}

func resultOf(document string) string { return path.Join(Out, strings.TrimPrefix(document, In)+".txt") }

var errNoText = errors.New("no text")

func readable(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }

// extract returns the text of a document, and why it may be wrong or incomplete, if there is a
// reason.
func extract(c *wake.Context, document string) (text, doubt string, err error) {
	info, err := c.Stat(document)
	if err != nil {
		return "", "", err
	}
	if info.Size() > maxDocument {
		return "", "", fmt.Errorf("%w: too large (%d bytes)", errNoText, info.Size())
	}
	data, err := c.ReadFile(document)
	if err != nil {
		return "", "", err
	}
	if !strings.EqualFold(path.Ext(document), ".pdf") {
		if text, doubt, err = fromZip(c, data); err != nil {
			err = fmt.Errorf("%w: %w", errNoText, err)
		}
		return text, doubt, err
	}
	text, doubt = fromPDF(data)
	if doubt == "" {
		return text, "", nil
	}
	doubt += "; the sample preview reads more PDFs, with poppler"
	if !strings.ContainsFunc(text, readable) {
		return "", "", fmt.Errorf("%w: %s", errNoText, doubt)
	}
	return text, "this text may be wrong or incomplete: " + doubt, nil
}

// wordParts matches the parts of a .docx file that have text.
var wordParts = regexp.MustCompile(`^word/(document|footnotes|endnotes|comments|header|footer)\d*\.xml$`)
