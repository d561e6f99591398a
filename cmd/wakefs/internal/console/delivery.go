package console

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/uploadlink"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/userfs"
	"github.com/wakefs/wakefs/fs"
)

// A delivery is files that come through a link and appear together: those of one form, or those of
// the PUTs that name it in a header, once a POST with that header ends it. The rules of drop.go
// hold here too.

const deliveryHeader = "Wakefs-Delivery"

// delivery returns the sender's name for the request's delivery, or "".
func (r *request) delivery() string { return r.Header.Get(deliveryHeader) }

// dropTogether ends a delivery, or takes a form.
func dropTogether(r *request) (reply, error) {
	take := r.dropForm
	if r.delivery() != "" {
		take = r.endDelivery
	}
	files, err := take()
	received := "Received " + count(files, "file") + "."

	isPage := strings.Contains(r.Header.Get("Accept"), "text/html")
	switch {
	case errors.Is(err, uploadlink.ErrReceived):
		r.tellSender(http.StatusOK, "Received these files before.")
	case isPage && err != nil:
		return r.showDrop("", err), nil
	case isPage:
		return r.showDrop(received, nil), nil
	case err != nil:
		r.refuseSender(err)
	default:
		r.tellSender(http.StatusOK, received)
	}
	return nil, nil
}

func (r *request) endDelivery() (files int, err error) {
	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	if err != nil {
		return 0, err
	}
	if strings.HasPrefix(r.Header.Get("Content-Type"), "multipart/") {
		return 0, invalid("a form is a delivery by itself; send it without %s", deliveryHeader)
	}

	want, err := strconv.Atoi(r.field("files"))
	if err != nil || want < 1 {
		return 0, invalid("the end of a delivery needs the number of its files, as in `curl -d files=2`")
	}
	return r.deliver(link, r.delivery(), want)
}

func (r *request) deliver(link *uploadlink.Link, delivery string, want int) (int, error) {
	files, err := link.Deliver(r.Context(), delivery, want)
	if err != nil {
		r.logDrop(link, "a delivery of "+count(want, "file"), 0, err)
	}
	for _, f := range files {
		r.logDrop(link, f.Path, f.Size, nil)
	}
	return len(files), err
}

// dropForm takes all files of a form, or none.
func (r *request) dropForm() (files int, err error) {
	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	if err != nil {
		return 0, err
	}
	body, err := wholeFile(r.Header, &r.Trailer, r.Body, r.ContentLength)
	if err != nil {
		return 0, err
	}
	r.Body = io.NopCloser(body)

	delivery := rand.Text()
	if files, err = r.dropParts(delivery); err == nil {
		files, err = r.deliver(link, delivery, files)
	}
	if err == nil {
		return files, nil
	}

	if failed := link.Discard(r.Context(), delivery); failed != nil {
		r.s.o.Log.Warn("cannot discard the files of a form; they count against its link for a day", "link", link.ID, "err", failed)
	}
	return 0, err
}

func (r *request) dropParts(delivery string) (files int, err error) {
	form, err := r.MultipartReader()
	if err != nil {
		return 0, invalid("this is no form with files; send a file with `curl -T FILE LINK/`")
	}

	for part, err := range formParts(form) {
		switch {
		case errors.As(err, new(refusal)):
			return 0, err
		case err != nil:
			return 0, invalid("the upload broke off, and nothing of it was kept; send all files again")
		case part.file == "":
			continue
		case files == uploadlink.MaxDelivery:
			return 0, uploadlink.ErrTooMany
		}

		files++
		if err := r.dropPart(part, delivery, strconv.Itoa(files)); err != nil {
			return 0, err
		}
	}

	if files == 0 {
		return 0, invalid("choose one or more files first")
	}
	return files, endForm(r.Body)
}

func (r *request) dropPart(part formPart, delivery, key string) error {
	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	if err != nil {
		return err
	}
	names, err := dropNames(part.file)
	if err != nil {
		return err
	}

	f := &uploadlink.File{Upload: userfs.Upload{Body: part, Size: -1}, Names: names, Key: key, Delivery: delivery}
	_, err = r.receiveThrough(link, f, http.Header(part.Header), nil)
	return err
}

// discardDelivery is for a sender who gives up.
func discardDelivery(r *request) (reply, error) {
	link, err := r.s.links.Open(r.Context(), r.PathValue("link"))
	switch {
	case err != nil:
	case r.delivery() == "":
		err = invalid("a link deletes no files; to give up a delivery, name it in %s", deliveryHeader)
	default:
		err = link.Discard(r.Context(), r.delivery())
	}

	if err != nil {
		r.refuseSender(err)
		return nil, nil
	}
	r.tellSender(http.StatusNoContent, "")
	return nil, nil
}

// sweepDeliveries discards abandoned deliveries until ctx ends.
func (s *Server) sweepDeliveries(ctx context.Context) {
	const every = 10 * time.Minute
	for fs.Sleep(ctx, every) == nil {
		if err := s.links.Sweep(ctx); err != nil && ctx.Err() == nil {
			s.o.Log.Warn("cannot discard the abandoned deliveries of upload links; retrying later", "err", err)
		}
	}
}
