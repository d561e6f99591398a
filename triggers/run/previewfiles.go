package run

import (
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A preview returns this many bytes of each text, and of all images together.
const previewText, previewImages = 2 << 10, 1 << 20

// previewFiles reads what a call has written, in its transaction and with its rights.
func previewFiles(h *host.Host, paths []string) (files []funcapi.PreviewFile) {
	room := int64(previewImages)
	for _, p := range paths {
		f := funcapi.PreviewFile{Path: p}
		if err := readPreview(&f, h, room); err != nil {
			f.Error = h.Redactor().Redact(err.Error())
		}
		room -= int64(len(f.Image))
		files = append(files, f)
	}
	return files
}

// readPreview fills in the file's content. An image may have up to room bytes.
func readPreview(f *funcapi.PreviewFile, h *host.Host, room int64) (err error) {
	file, a, err := h.Open(f.Path, wake.OpenRead, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	head, err := io.ReadAll(io.NewSectionReader(file, 0, previewText))
	if err != nil {
		return err
	}
	f.Size = a.Size
	f.Type, _, _ = strings.Cut(http.DetectContentType(head), ";")
	switch {
	case strings.HasPrefix(f.Type, "text/"):
		text := string(head)
		if f.Size > previewText {
			text += " … (cut)" // by which Redact knows that a secret may be cut too
		}
		f.Text = h.Redactor().Redact(text)
	case strings.HasPrefix(f.Type, "image/") && f.Size <= room:
		image := make([]byte, f.Size)
		if _, err := file.ReadAt(image, 0); err != nil {
			return err
		}
		if h.Redactor().Redact(string(image)) == string(image) {
			f.Image = image
		}
	}
	return nil
}
