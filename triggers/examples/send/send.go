// Moves or copies the files below In to another wakefs, the centre, over a link that may fail at
// any time. Each file arrives there whole, and wakes the centre's functions once.
//
// To use it, set Bucket, add the two secrets, and run `wakefs function allow send`. docs/SENDING.md
// has the steps and the limits.
//
// A call may be repeated, but the centre completes a multipart upload only once. So a file takes
// three steps, and each commits a ticket that wakes the next:
//
//  1. Start an upload for one version of the file.
//  2. Send the parts that the centre lacks, and list them. A small file does this in step 1.
//  3. Complete the upload, and remove the file or record its version.
//
// Step 3 first checks that the file still has that version, so all listed parts are of it. A path
// has one ticket, whose upload has ended before another takes its place, so a delayed request
// cannot bring back an older version.
//
// Once the link has cut a part, the rest of the file goes in small parts, if the centre takes
// those. A part's number says where it begins, so a delayed request cannot shift the others.
//
//wake:on ready,remove,rename ${In}/** !${State}/*.{tickets,sent}/**
//wake:on arrive ${State}/*.tickets/*/*
//wake:allow write ${In} ${State}
//wake:allow http ${Bucket}
//wake:secret ${KeyID} ${Key}
//wake:budget cpu=5m wall=2h read=4GiB write=2GiB
//wake:attempts 10
package send

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder to send.
	//
	//wake:param folder
	In = "/send"
	// The URL of a bucket at the centre, such as https://centre.example.com/inbox/.
	//
	//wake:param url
	Bucket string
	// The folder in the bucket that gets the files. Give each site its own.
	//
	//wake:param
	Prefix = ""
	// Whether a file stays here once it is delivered (copy), or is removed (move).
	//
	//wake:param oneof=copy,move
	Mode = "copy"
	// Whether a file that neither everybody nor the group of In may read is refused, or sent.
	//
	//wake:param oneof=refuse,send
	Private = "refuse"
	// The folder in which the function keeps track of the files. Installations may share it.
	//
	//wake:param folder
	State = "/sending"
	// The longest wait before the link is tried again.
	//
	//wake:param duration
	Retry = "5m"
	// The bucket's region, if it is not in a wakefs.
	//
	//wake:param
	Region = "us-east-1"
	// The secret that holds the ID of the access key.
	//
	//wake:param secret
	KeyID = "s3-key-id"
	// The secret that holds the access key.
	//
	//wake:param secret
	Key = "s3-key"
)

const (
	minPart  = 5 << 20 // bytes; this and the next two are limits of S3
	maxParts = 10000
	maxKey   = 1024 // bytes

	smallFile = 256 << 10 // bytes that are cheap to send again if step 1 is repeated
	smallPart = 16 << 10  // bytes of the first part after a cut

	smallPartsHeader = "X-Wakefs-Small-Parts" // asks a wakefs to lift minPart

	// Tickets are spread over folders, so that calls seldom conflict. See makeRoom.
	ticketFolders    = 64
	ticketsPerFolder = 3
)

var (
	errUnavailable = errors.New("waiting for the centre")
	errFull        = fmt.Errorf("%w to have room", errUnavailable)
	errTurn        = errors.New("waiting for a smaller file, because the centre has too little room")
	errYield       = errors.New("the next call sends the remaining parts")
	errOpen        = errors.New("waiting for a program to close the file")
	errChanged     = errors.New("the file has changed")
	errNoUpload    = errors.New("the upload has ended")
)

// A call is one run of the function.
type call struct {
	*wake.Context
	sentPart bool
}

// Handle takes the next step for a file or a ticket.
func Handle(ctx *wake.Context, e wake.Event) error {
	longest, err := time.ParseDuration(Retry)
	if err != nil {
		return err
	}
	c := &call{Context: ctx}
	err = c.handle(e)
	unavailable := errors.Is(err, errUnavailable)
	switch {
	case unavailable && c.sentPart && isTicket(e.Path):
		// The link works at times. The ticket's time says so, and keeps the next waits short.
		c.Log(err)
		return errors.Join(c.Chtimes(e.Path, c.Now(), c.Now()), c.Again())
	case errors.Is(err, errYield), unavailable && c.sentPart:
		return wake.RetryAfter(100*time.Millisecond, err)
	case errors.Is(err, errOpen), errors.Is(err, errTurn), unavailable:
		return wake.RetryAfter(min(max(c.stalledFor(e)/4, time.Second), longest), err)
	}
	return err
}

// stalledFor returns the time since an event, or since its ticket has last made progress.
func (c *call) stalledFor(e wake.Event) time.Duration {
	age := c.Now().Sub(e.Time)
	if !isTicket(e.Path) {
		return age
	}
	info, err := c.Stat(e.Path)
	if err != nil {
		return age // the next call reports it
	}
	return min(age, c.Now().Sub(info.ModTime()))
}

func isTicket(name string) bool {
	top := path.Dir(path.Dir(name))
	return path.Dir(top) == State && path.Ext(top) == ".tickets"
}

func (c *call) handle(e wake.Event) error {
	top := path.Dir(path.Dir(e.Path))
	switch {
	case e.Type == wake.Remove:
		return c.forget(e.Path)
	case e.Type == wake.Rename:
		return c.forget(e.OldPath) // the new path gets its own arrive event
	case !isTicket(e.Path) && isBelowIn(e.Path):
		return c.arrive(e)
	case path.Ext(top) != ".tickets":
		return leftBehind(e.Path)
	case path.Base(top) != c.Trigger()+".tickets":
		return nil // of another installation
	}
	t, err := c.load(e.Path)
	if t == nil {
		return err
	}
	if !isBelowIn(t.Path) && c.Exists(t.Path) {
		return leftBehind(t.Path)
	}
	if !isTicket(e.Path) {
		return c.adopt(t)
	}
	if err := c.advance(t); err != nil {
		return fmt.Errorf("%q: %w", t.Path, err)
	}
	return nil
}

// leftBehind is the error for a file that was not yet delivered when In changed.
func leftBehind(name string) error {
	return wake.Permanent(fmt.Errorf("%q is not sent, because In is %s now; to send it, move it there", name, In))
}

// adopt goes on with a ticket in a former State, unless its file has been taken up since. The
// function may no longer write there, so the old ticket stays.
func (c *call) adopt(t *ticket) error {
	if c.Exists(c.ticketOf(t.Path)) {
		return nil
	}

	sent, err := c.ReadFile(c.recordOf(t.Path))
	if unlessMissing(err) != nil || string(sent) == t.receipt() {
		return err
	}
	return c.save(t)
}

// arrive takes step 1, unless this version is delivered or under way.
func (c *call) arrive(e wake.Event) error {
	info, ok, err := c.find(e.Path)
	if !ok {
		return err
	}
	t := &ticket{Path: e.Path, Version: versionOf(info), Size: info.Size(), Key: keyOf(e.Path)}
	t.ModTime = info.ModTime().UnixNano()
	if err := checkKey(t.Key); err != nil {
		return c.Reject(e, fmt.Sprintf("it is not sent: %v; rename it", err))
	}
	sent, err := c.ReadFile(c.recordOf(t.Path))
	if unlessMissing(err) != nil {
		return err
	}
	if string(sent) == t.receipt() {
		return c.finish(t) // Mode may have become move since
	}
	if string(sent) == t.Version && Mode == "copy" {
		return nil // release 0.4.0 recorded no destination, which is too little to remove a file
	}
	if err := c.checkPrivate(e); err != nil {
		return err
	}
	if len(sent) > 0 { // the centre may lose that version without confirming the new one
		if err := c.Remove(c.recordOf(t.Path)); err != nil {
			return err
		}
	}
	old, err := c.load(c.ticketOf(t.Path))
	switch {
	case err != nil:
	case old == nil:
		err = c.makeRoom(path.Dir(c.ticketOf(t.Path)))
	case old.Version == t.Version:
		return c.save(old) // wakes it again, in case it has become a dead letter
	default:
		err = c.abort(old)
	}
	if err != nil {
		return err
	}
	if err := c.start(t); err != nil {
		return err
	}
	if err := c.abortStrays(t); err != nil {
		return err
	}
	if t.Size <= smallFile {
		tag, err := c.putPart(t, 1, 0, t.Size)
		if t.noteCut(err) {
			return c.save(t)
		}
		if err != nil {
			return err
		}
		t.Parts = []string{tag}
	}
	return c.save(t)
}

// makeRoom advances the tickets in a full folder, except the largest file's. After an outage their
// own events wait behind the whole backlog, which would otherwise deliver nothing until it had
// started more uploads than the centre allows. Two calls may take the same step without harm.
func (c *call) makeRoom(folder string) error {
	entries, err := c.ReadDir(folder)
	if err != nil || len(entries) < ticketsPerFolder {
		return unlessMissing(err)
	}
	var tickets []*ticket
	for _, entry := range entries {
		// A ticket's own event reports its errors, here and below.
		if t, _ := c.load(path.Join(folder, entry.Name())); t != nil && isBelowIn(t.Path) {
			tickets = append(tickets, t)
		}
	}
	slices.SortFunc(tickets, func(a, b *ticket) int { return cmp.Compare(a.Size, b.Size) })
	for i := range len(tickets) - 1 {
		err := c.advance(tickets[i])
		if errors.Is(err, errUnavailable) || errors.Is(err, errYield) {
			return err
		}
	}
	return nil
}
