package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/preview"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Limits of one file's upload. The sweep deletes uncommitted shards after a day.
const (
	maxUpload     = 16 << 30
	maxUploadTime = 12 * time.Hour
)

var errTooLarge = refusal{
	http.StatusRequestEntityTooLarge, errors.New("the console takes files of up to 16 GiB; use a mount or S3 for this one"),
}

func download(r *request) (reply, error) {
	f, err := r.user.files.Open(r.Context(), r.filePath())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r.nameFile("attachment", path.Base(r.filePath()))
	r.serveFile(f, "application/octet-stream", filePolicy)
	return nil, nil
}

// image serves a raster image. For anything else, or what the user cannot read, it serves an icon.
func image(r *request) (reply, error) {
	f, err := r.user.files.Open(r.Context(), r.filePath())
	if err != nil && !r.embedsImage() {
		return nil, err
	}
	if err == nil {
		defer f.Close()
		// What cannot be read is no image.
		if kind, mediaType, _ := r.detect(f); kind == preview.Image {
			r.serveFile(f, mediaType, filePolicy)
			return nil, nil
		}
	}
	return redirect{to: "/static/file.svg"}, nil
}

// media serves a video, a sound or a PDF for the browser's own player or viewer.
func media(r *request) (reply, error) {
	f, err := r.user.files.Open(r.Context(), r.filePath())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	kind, mediaType, err := r.detect(f)
	if err != nil {
		return nil, err
	}
	if kind == preview.Other {
		return nil, invalid("%s is no video, sound or PDF; download it instead", r.filePath())
	}
	r.nameFile("inline", path.Base(r.filePath()))
	if kind == preview.PDF {
		r.serveFile(f, mediaType, pdfPolicy)
	} else {
		r.serveFile(f, mediaType, filePolicy)
	}
	return nil, nil
}

func (r *request) detect(f *userfs.File) (kind preview.Kind, mediaType string, err error) {
	head := make([]byte, preview.HeadSize)
	n, err := f.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return preview.Other, "", err
	}
	kind, mediaType = preview.Detect(r.filePath(), head[:n])
	return kind, mediaType, nil
}

// nameFile gives the name under which a browser saves the response.
func (r *request) nameFile(disposition, name string) {
	params := map[string]string{"filename": strings.ToValidUTF8(name, "_")}
	r.w.Header().Set("Content-Disposition", mime.FormatMediaType(disposition, params))
}

func (r *request) embedsImage() bool { return strings.HasPrefix(r.Header.Get("Accept"), "image/") }

// serveFile sends a user's file, which a browser must never run as a page of the console's origin.
func (r *request) serveFile(f *userfs.File, mediaType, policy string) {
	h := r.w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Content-Security-Policy", policy)
	h.Set("Cache-Control", "private, no-cache")
	h.Set("ETag", fmt.Sprintf(`"%x-%x"`, uint64(f.Attr.Ino), uint64(f.Attr.DataVersion)))
	http.ServeContent(r.w, r.Request, "", time.Time{}, f)
}

// upload is a file's content as it arrives.
type upload struct {
	r     io.Reader
	read  int64
	until time.Time
}

func (u *upload) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	u.read += int64(n)
	switch {
	case u.read > maxUpload:
		return n, errTooLarge
	case time.Now().After(u.until):
		return n, invalid("the upload has taken more than twelve hours; use a mount or S3 for this file")
	case err != nil && err != io.EOF:
		return n, invalid("the upload broke off after %s, and nothing of it was kept: %v", size(u.read), err)
	}
	return n, err
}

func (r *request) receive(p string, up userfs.Upload, replace bool) error {
	if up.Size > maxUpload {
		return errTooLarge
	}
	p, err := r.spell(p)
	if err != nil {
		return err
	}
	up.Body = &upload{r: up.Body, until: time.Now().Add(maxUploadTime)}
	up.Renew = func() (*userfs.FS, error) {
		again := request{Request: r.WithContext(context.WithoutCancel(r.Context())), s: r.s, w: r.w}
		if err := again.admit(writer); err != nil {
			return nil, err
		}
		return again.user.files, nil
	}
	err = r.user.files.Put(r.Context(), p, up, replace)
	if errors.Is(err, client.ErrNoBuffer) {
		return refusal{http.StatusTooManyRequests, errors.New("too many of your uploads are under way; try again when some have ended")}
	}
	return err
}

// modified returns the time in the parameter of that name, which has milliseconds since the Unix
// epoch. It is zero if there is none, or none that a file can have.
func (r *request) modified() time.Time {
	const limit = math.MaxInt64 / int64(time.Millisecond)
	ms, err := strconv.ParseInt(r.field("modified"), 10, 64)
	if err != nil || ms > limit || ms < -limit {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// putFolder creates an empty folder of a drop, for the script.
func putFolder(r *request) (reply, error) {
	p, err := r.spell(r.filePath())
	if err != nil {
		return nil, err
	}
	err = r.user.files.MkdirAll(r.Context(), p)
	if err == nil {
		r.w.WriteHeader(http.StatusNoContent)
	}
	return nil, err
}

// put takes one file as the body, from the script. With the parameter check, which has the file's
// size, it says only whether it would: a browser may not show the answer to a body that is refused.
func put(r *request) (reply, error) {
	if r.Form.Has("check") {
		r.asked = true
		answer := r.checkPut(r.filePath())
		r.w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(r.w).Encode(&answer) // the browser may have left
		return nil, nil
	}

	up := userfs.Upload{Body: r.Body, Size: r.ContentLength, Modified: r.modified(), Beside: r.field("beside") != ""}
	err := r.receive(r.filePath(), up, r.field("replace") != "")
	if err == nil {
		r.w.WriteHeader(http.StatusNoContent)
	}
	return nil, err
}

// A putCheck says what an upload would meet.
type putCheck struct {
	Error  string `json:"error,omitempty"`  // why it cannot have its name
	Exists string `json:"exists,omitempty"` // the size of the file that has this name
	Beside bool   `json:"beside,omitempty"` // it can get another name, whatever Error says
}

func (r *request) checkPut(p string) (answer putCheck) {
	var length int64
	if _, err := fmt.Sscan(r.field("check"), &length); err != nil || length > maxUpload {
		return putCheck{Error: errTooLarge.Error()}
	}
	p, err := r.spell(p)
	if err != nil {
		return putCheck{Error: r.user.Explain(err)}
	}

	if err := r.user.files.CheckPut(r.Context(), p, length, true); err != nil {
		answer.Error = r.user.Explain(err)
	}
	if a, err := r.user.files.Stat(r.Context(), p); err == nil && a.IsRegular() {
		answer.Exists = size(a.Size)
		answer.Beside = r.user.files.CheckPutBeside(r.Context(), p, length) == nil
	}
	return answer
}

// uploadForm takes the files of a form, from a browser without JavaScript. It replaces none.
func uploadForm(r *request) (reply, error) {
	form, err := r.MultipartReader()
	if err != nil {
		return nil, invalid("the form cannot be read: %v", err)
	}

	dir, files := r.filePath(), 0
	for part, err := range formParts(form) {
		switch {
		case errors.As(err, new(refusal)):
		case err != nil:
			return nil, invalid("the upload broke off after %s: %v", count(files, "whole file"), err)
		case part.file != "":
			if err = checkName(part.file); err == nil {
				err = r.receive(path.Join(dir, part.file), userfs.Upload{Body: part, Size: -1}, false)
			}
			if err == nil {
				files++
			}
		case part.FormName() == "folder":
			dir, err = readPath(part)
		}
		if err != nil {
			return nil, fmt.Errorf("after %s: %w", count(files, "uploaded file"), err)
		}
	}

	if files == 0 {
		return nil, invalid("choose one or more files first")
	}
	return done(fileURL(dir), count(files, "file")+" uploaded.", r.shell("cp FILE", dir)), nil
}

// readPath reads a path that is escaped as in a URL.
func readPath(field io.Reader) (string, error) {
	b, err := io.ReadAll(io.LimitReader(field, 16<<10))
	if err != nil {
		return "", err
	}
	p, err := url.PathUnescape(string(b))
	return path.Clean("/" + p), err
}

func checkName(name string) error {
	if name == "" || name == "." || name == ".." || len(name) > fs.MaxName || strings.ContainsAny(name, "/\x00") {
		return invalid("%q cannot be a name: it needs 1 to %d bytes, no slash or NUL, and cannot be . or ..", clip(60, name), fs.MaxName)
	}
	if isBlank(name) {
		return invalid("%q cannot be a name: it has only spaces; choose another", clip(60, name))
	}
	return nil
}
