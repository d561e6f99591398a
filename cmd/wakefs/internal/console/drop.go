package console

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/uploadlink"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/hold"
)

// The handlers of this file serve the holders of upload links. They must not learn a name, so each
// error passes through dropRefusal. The URL has the link's secret, and must not be logged.

// Limits of a file's path below the link's folder. They also bound the folders that a link creates.
const (
	maxDropDepth = 32
	maxDropPath  = 1024
)

// ownResponse is a header by which the page tells the node's responses from those of a firewall or
// a login page, which may have status 200.
const ownResponse = "Wakefs-Upload"

// dropData is for the template of a link's page.
type dropData struct {
	Link     *uploadlink.Link // nil if it does not work
	Received string
	Problem  string
}

func (d *dropData) MaxDelivery() int { return uploadlink.MaxDelivery }
func (d *dropData) FilesLeft() int64 { return d.Link.MaxFiles - d.Link.Files }
func (d *dropData) BytesLeft() int64 { return d.Link.MaxBytes - d.Link.Bytes }

func dropPage(r *request) (reply, error) {
	if r.PathValue("name") != "" {
		return r.showDrop("", missing("an upload link shows no files")), nil
	}
	return r.showDrop("", nil), nil
}

// showDrop returns a link's page, with the outcome of its form.
func (r *request) showDrop(received string, failure error) reply {
	r.w.Header().Set("Referrer-Policy", "strict-origin")
	r.w.Header().Set("X-Robots-Tag", "noindex")
	d := &dropData{Received: received}
	p := &page{template: "drop", Title: "Send files", Data: d}

	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	if r.PathValue("name") == "" {
		d.Link = link
	}
	if failure == nil {
		failure = err
	}
	if failure != nil {
		refused := dropRefusal(failure)
		p.status = refused.status
		d.Problem = refused.Error()
	}
	return p
}

// dropFile takes one file as the body. With the parameter check, which has the file's size, it says
// only whether it would; see put.
func dropFile(r *request) (reply, error) {
	name := r.PathValue("name")
	received, err := r.dropBody(name)
	switch {
	case errors.Is(err, uploadlink.ErrReceived):
		r.tellSender(http.StatusOK, "Received "+name+" before.")
	case err != nil:
		r.refuseSender(err)
	case r.Form.Has("check"):
		r.tellSender(http.StatusNoContent, "")
	case r.delivery() != "":
		r.tellSender(http.StatusAccepted, fmt.Sprintf("Keeping %s (%s) for the delivery.", name, count(received, "byte")))
	default:
		r.tellSender(http.StatusCreated, fmt.Sprintf("Received %s (%s).", name, count(received, "byte")))
	}
	return nil, nil
}

// tellSender responds in plain text.
func (r *request) tellSender(status int, text string) {
	if status == http.StatusTooManyRequests {
		r.w.Header().Set("Connection", "close") // or net/http would wait for the body
	}
	r.w.Header().Set(ownResponse, "1")
	r.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	r.w.WriteHeader(status)
	if text != "" {
		_, _ = r.w.Write(funcapi.AppendPrintable(nil, []byte(text+"\n"))) // the sender may have left
	}
}

func (r *request) refuseSender(err error) {
	refused := dropRefusal(err)
	r.tellSender(refused.status, sentence(refused.Error()))
}

// dropBody receives or checks the request's body, and returns its size.
func (r *request) dropBody(name string) (int64, error) {
	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	if err != nil {
		return 0, err
	}
	f := &uploadlink.File{
		Upload: userfs.Upload{Body: r.Body, Size: r.ContentLength, Modified: r.modified()},
		Key:    r.Header.Get("Idempotency-Key"), Delivery: r.delivery(),
	}
	if f.Names, err = dropNames(name); err != nil {
		return 0, err
	}
	if err := checkPut(r.Request); err != nil {
		return 0, err
	}
	if !r.Form.Has("check") {
		return r.receiveThrough(link, f, r.Header, &r.Trailer)
	}

	if f.Size, err = strconv.ParseInt(r.field("check"), 10, 64); err != nil {
		return 0, invalid("the parameter check needs the file's size in bytes")
	}
	if f.Size > maxUpload {
		return 0, errDropTooLarge
	}
	err = link.Check(r.Context(), f)
	if err != nil {
		r.logDrop(link, name, 0, err)
	}
	return 0, err
}

var errDropTooLarge = refusal{
	http.StatusRequestEntityTooLarge, errors.New("a link takes files of up to 16 GiB; split this one"),
}

func dropNames(p string) ([]string, error) {
	if p == "" {
		return nil, invalid("the file has no name; put a slash after the link, as in `curl -T FILE LINK/`")
	}
	names := strings.Split(norm.NFC.String(p), "/") // macOS may send ü as two characters
	if len(names) > maxDropDepth || len(p) > maxDropPath {
		return nil, invalid("a file's path can have %d names and %d bytes; send an archive instead", maxDropDepth, maxDropPath)
	}

	for _, name := range names {
		// Other systems allow longer names than Linux. They are shortened later.
		onlyTooLong := len(name) > fs.MaxName && !strings.Contains(name, "\x00")
		if err := checkName(name); err != nil && !onlyTooLong {
			return nil, err
		}
	}
	return names, nil
}

// receiveThrough receives a file, whose body h and trailer describe.
func (r *request) receiveThrough(
	link *uploadlink.Link, f *uploadlink.File, h http.Header, trailer *http.Header,
) (_ int64, err error) {
	if f.Size > maxUpload {
		return 0, errDropTooLarge
	}
	f.Body, err = wholeFile(h, trailer, &upload{r: f.Body, until: time.Now().Add(maxUploadTime)}, f.Size)
	if err != nil {
		return 0, err
	}

	p, received, err := link.Receive(r.Context(), f)
	switch {
	case err != nil:
		r.logDrop(link, strings.Join(f.Names, "/"), received, err)
	case f.Delivery == "": // else it is logged when it appears
		r.logDrop(link, p, received, nil)
	}
	return received, err
}

func (r *request) logDrop(link *uploadlink.Link, p string, bytes int64, err error) {
	args := []any{"link", link.ID, "who", link.Who(), "from", r.from(), "path", clip(400, p)}
	if err != nil {
		r.s.audit("upload through a link has failed", append(args, "err", err)...)
		return
	}
	r.s.audit("upload through a link", append(args, "bytes", bytes)...)
}

// dropRefusal returns what a link's holder learns of an error.
func dropRefusal(err error) (refused refusal) {
	say := func(status int, text string) refusal { return refusal{status, errors.New(text)} }
	switch {
	case errors.Is(err, errTooLarge):
		return errDropTooLarge
	case errors.As(err, &refused): // it is about the request alone
		return refused
	case errors.Is(err, uploadlink.ErrOver):
		return refusal{http.StatusForbidden, uploadlink.ErrOver}
	case errors.Is(err, hold.ErrHeld):
		return errHeld
	case errors.Is(err, uploadlink.ErrKey):
		return refusal{http.StatusUnprocessableEntity, uploadlink.ErrKey}
	case errors.Is(err, uploadlink.ErrFiles):
		return refusal{http.StatusRequestEntityTooLarge, uploadlink.ErrFiles}
	case errors.Is(err, uploadlink.ErrBytes):
		return refusal{http.StatusRequestEntityTooLarge, uploadlink.ErrBytes}
	case errors.Is(err, uploadlink.ErrTooMany):
		return refusal{http.StatusRequestEntityTooLarge, uploadlink.ErrTooMany}
	case errors.Is(err, uploadlink.ErrIncomplete):
		return refusal{http.StatusConflict, uploadlink.ErrIncomplete}
	case errors.Is(err, uploadlink.ErrBusy), errors.Is(err, client.ErrNoBuffer):
		return refusal{http.StatusTooManyRequests, uploadlink.ErrBusy}
	case client.IsUndecided(err):
		return say(http.StatusServiceUnavailable, "the server cannot tell whether this file has arrived; send it again later")
	}

	switch fs.KindOf(err) {
	case fs.KindQuota, fs.KindNoSpace:
		return say(http.StatusInsufficientStorage, "there is no room for this file; tell the sender of the link")
	case fs.KindNotFound, fs.KindNotDir, fs.KindAccess, fs.KindPermission, fs.KindReadOnly, fs.KindInvalid, fs.KindNameTooLong:
		return say(http.StatusForbidden, "the link's folder does not take this file; tell the sender of the link")
	}
	return say(http.StatusServiceUnavailable, "the server cannot take files at present; try again later")
}

// cleanLinkPath keeps the mux from redirecting a request to a link, which curl takes for success.
// It removes the names that mean nothing, as when the link was copied with a final slash, and
// refuses a path with "..".
func (s *Server) cleanLinkPath(r *http.Request) error {
	names := strings.Split(r.URL.Path, "/")
	last := names[len(names)-1]
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" || name == "." })
	if last == "" || last == "." {
		names = append(names, "")
	}
	clean := "/" + strings.Join(names, "/")

	route := s.site(admin.LinkRoute)
	switch {
	case !strings.HasPrefix(clean, route) && !strings.HasPrefix(path.Clean(clean), route):
	case slices.Contains(names, ".."):
		return checkName("..")
	case clean != r.URL.Path:
		r.URL.Path = clean
		r.URL.RawPath = ""
	}
	return nil
}
