package console

import (
	"io"
	"iter"
	"mime"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"
)

// Each part of a form is a plain field, a file, or a list of files (RFC 7578, 4.3). A form with any
// other part is refused, since its sender would take the success for the receipt of that part.

// A formPart is a file or a plain field.
type formPart struct {
	*multipart.Part
	file string // its name, or "" for a field
}

// formParts returns the files and plain fields of a form. It ends after an error, which is a
// refusal unless the form cannot be read.
func formParts(form *multipart.Reader) iter.Seq2[formPart, error] {
	return func(yield func(formPart, error) bool) {
		w := formWalk{visit: func(p formPart) bool { return yield(p, nil) }}
		if err := w.walk(form); err != nil {
			yield(formPart{}, err)
		}
	}
}

type formWalk struct {
	visit   func(formPart) bool
	inList  bool
	stopped bool
}

func (w *formWalk) walk(parts *multipart.Reader) error {
	for !w.stopped {
		part, err := parts.NextPart()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		if err := w.take(part); err != nil {
			return err
		}
	}
	return nil
}

// namesFile also matches a name in a character set that package mime leaves out.
var namesFile = regexp.MustCompile(`(?i);\s*filename\b`)

func (w *formWalk) take(part *multipart.Part) error {
	disposition := part.Header.Get("Content-Disposition")
	if _, _, err := mime.ParseMediaType(disposition); err != nil {
		return errNameless(disposition)
	}

	contentType := part.Header.Get("Content-Type")
	kind, params, _ := mime.ParseMediaType(contentType) // a file may have any type
	isField := !w.inList && part.FormName() != "" && !namesFile.MatchString(disposition)

	switch {
	case part.FileName() != "":
		// Browsers and curl escape a quote in this way, and leave a percent sign as it is.
		w.stopped = !w.visit(formPart{part, strings.ReplaceAll(part.FileName(), "%22", `"`)})
		return nil
	case isField && kind == "multipart/mixed":
		return w.takeList(part, params["boundary"])
	case isField && (contentType == "" || kind == "text/plain"):
		w.stopped = !w.visit(formPart{Part: part})
		return nil
	}

	// A browser sends an empty part for an input in which no file was chosen.
	size, err := io.Copy(io.Discard, io.LimitReader(part, 1))
	if size > 0 {
		return errNameless(disposition)
	}
	return err
}

func (w *formWalk) takeList(part *multipart.Part, boundary string) error {
	body, err := wholeFile(http.Header(part.Header), nil, part, -1)
	if err != nil {
		return err
	}

	w.inList = true
	err = w.walk(multipart.NewReader(body, boundary))
	w.inList = false
	if err != nil || w.stopped {
		return err
	}
	return endForm(body)
}

// endForm reads to the end of a form or a list, where its digest is checked.
func endForm(body io.Reader) error {
	const maxEpilogue = 4 << 10
	_, err := io.Copy(io.Discard, http.MaxBytesReader(nil, io.NopCloser(body), maxEpilogue))
	if err != nil {
		return invalid("the end of the form cannot be read: %v", err)
	}
	return nil
}

func errNameless(disposition string) error {
	return invalid("the form's part %.100q is no text field, and has no readable file name; "+
		`give it one in quotes, as in filename="a b.pdf"`, disposition)
}
