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
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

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

// A ticket binds an upload to one version of a file.
type ticket struct {
	Path    string
	Version string // see versionOf
	Size    int64
	ModTime int64    // ns
	Bucket  string   // empty in the tickets of release 0.4.0
	Key     string   // in the bucket
	Upload  string   // its ID
	Parts   []string // their ETags, once all are sent
	After   string   // the path of a file that it has given way to

	Small   bool  `json:",omitempty"` // the upload takes parts below minPart
	WasCut  bool  `json:",omitempty"` // and the link has cut one
	Numbers []int `json:",omitempty"` // of the Parts; if there are none, they count from 1
}

// unit returns the bytes for each number: part n begins at (n-1)*unit, and may cover several units.
func (t *ticket) unit() int64 {
	least := int64(minPart)
	if t.Small {
		least = smallPart
	}
	return max(least, (t.Size+maxParts-1)/maxParts)
}

// largestPart returns the bytes of a part on a good link.
func (t *ticket) largestPart() int64 { return (minPart + t.unit() - 1) / t.unit() * t.unit() }

// noteCut reports whether err is the first cut of a part, after which small parts may get through.
func (t *ticket) noteCut(err error) bool {
	isCut := errors.Is(err, errUnavailable) && !errors.Is(err, errFull)
	if !isCut || !t.Small || t.WasCut || t.Size <= t.unit() {
		return false
	}
	t.WasCut = true
	return true
}

// precedes reports whether t still needs room at the centre, and gets it before other.
func (t *ticket) precedes(other *ticket) bool {
	needsRoom := len(t.Parts) == 0 && isBelowIn(t.Path)
	return needsRoom && (t.Size < other.Size || t.Size == other.Size && t.Path < other.Path)
}

// receipt is the record of a delivered file. It counts only for its destination. It has the size
// and the time too, because a file system that is restored from plain files reuses versions.
func (t *ticket) receipt() string {
	return fmt.Sprintf("%s %d %d %s/%s", t.Version, t.Size, t.ModTime, strings.TrimSuffix(Bucket, "/"), t.Key)
}

// isMisdirected reports whether the destination has changed since the upload was started.
func (t *ticket) isMisdirected() bool {
	otherBucket := t.Bucket != "" && t.Bucket != strings.TrimSuffix(Bucket, "/")
	return otherBucket || t.Key != keyOf(t.Path)
}

func keyOf(name string) string { return path.Join("/", Prefix, strings.TrimPrefix(name, In))[1:] }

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

// advance takes step 2 or 3. It discards the ticket if the file has changed or is gone.
func (c *call) advance(t *ticket) error {
	err := c.check(t)
	switch {
	case err != nil:
	case t.isMisdirected():
		err = errNoUpload
	case len(t.Parts) == 0:
		err = c.sendParts(t)
	default:
		err = c.deliver(t)
	}
	switch {
	case errors.Is(err, errChanged):
		if err := c.abort(t); err != nil {
			return err
		}
		return c.Remove(c.ticketOf(t.Path))
	case errors.Is(err, errNoUpload):
		// It was never completed there: a repeated completion would have succeeded.
		c.Logf("the centre no longer has the upload of %q; starting again", t.Path)
		if err := c.start(t); err != nil {
			return err
		}
		return c.save(t)
	}
	return err
}

// sendParts is step 2. The centre keeps the progress, so it may take any number of calls.
func (c *call) sendParts(t *ticket) error {
	if t.After != "" {
		if other, _ := c.load(c.ticketOf(t.After)); other != nil && other.precedes(t) {
			return fmt.Errorf("%w: %q", errTurn, t.After)
		}
	}
	stored, err := c.listParts(t)
	if err != nil {
		return err
	}

	// On a link that drops, each call begins with one unit, and doubles it while parts get through.
	size := t.largestPart()
	if t.WasCut {
		size = t.unit()
	}
	var tags []string
	var numbers []int
	for offset := int64(0); len(tags) == 0 || offset < t.Size; {
		number := int(offset/t.unit()) + 1
		p := stored[number]
		if p.ETag == "" {
			if c.sentPart && !c.canAfford(size) {
				return errYield
			}
			p.Size = min(size, t.Size-offset)
			p.ETag, err = c.putPart(t, number, offset, p.Size)
			// A change comes first, because it may be why the part has failed.
			if err := cmp.Or(c.check(t), err); err != nil {
				return c.partFailed(t, number, err)
			}
			c.sentPart = true
			size = min(2*size, t.largestPart())
		}

		offset += p.Size
		fillsUnits := p.Size > 0 && p.Size%t.unit() == 0 && offset < t.Size
		if !fillsUnits && offset != t.Size {
			return fmt.Errorf("%s lists %d bytes for part %d, which were never sent", Bucket, p.Size, number)
		}
		tags = append(tags, p.ETag)
		numbers = append(numbers, number)
	}

	t.Parts = tags
	t.Numbers = numbers
	return c.save(t)
}

// partFailed returns err, unless it can change the ticket so that the next call gets further.
func (c *call) partFailed(t *ticket, number int, err error) error {
	switch {
	case errors.Is(err, errFull) && number > 1:
		return c.giveWay(t, err)
	case t.noteCut(err):
		c.Logf("%v; the rest of %q goes in small parts", err, t.Path)
		return c.save(t)
	}
	return err
}

// giveWay frees the room that a ticket's parts take at the centre, and lets it wait for the next
// smaller file. Otherwise the first parts of several files could fill a quota for ever. The
// smallest file keeps its parts, and gets the error full.
func (c *call) giveWay(t *ticket, full error) error {
	var next *ticket
	err := c.Walk(path.Join(State, c.Trigger()+".tickets"), func(name string, info wake.FileInfo) error {
		if info.IsDir() {
			return nil
		}
		other, _ := c.load(name)
		if other != nil && other.precedes(t) && (next == nil || next.precedes(other)) {
			next = other
		}
		return nil
	})
	if err != nil {
		return err
	}
	if next == nil {
		return full
	}
	if err := c.abort(t); err != nil {
		return err
	}
	t.After = next.Path
	return c.save(t)
}

// canAfford reports whether the call should send another part, which it reads twice. It uses only a
// little of its wall budget, so that other files get their turn.
func (c *call) canAfford(size int64) bool {
	const spare = 2 << 20 // bytes, for responses and the ticket
	all, left := c.Budget(), c.Left()
	hasBytes := left.Read > 2*size+spare && left.Write > size+spare
	hasTime := left.CPU > all.CPU/2 && all.Wall-left.Wall < all.Wall/20
	return hasBytes && hasTime && left.Ops > all.Ops/2
}

// deliver is step 3.
func (c *call) deliver(t *ticket) error {
	if err := c.complete(t); err != nil {
		return err
	}
	if err := c.finish(t); err != nil {
		return err
	}
	c.Logf("delivered %q", t.Path)
	return c.Remove(c.ticketOf(t.Path))
}

// finish removes a delivered file, or records its version. If the file changes before the call has
// committed, that is a conflict, and it stays.
func (c *call) finish(t *ticket) error {
	if Mode == "copy" {
		return c.store(c.recordOf(t.Path), []byte(t.receipt()))
	}
	if err := c.check(t); err != nil {
		return err
	}
	return c.Remove(t.Path)
}

// forget removes the record of a file that is gone. The centre keeps its copy.
func (c *call) forget(name string) error {
	if _, ok, err := c.find(name); ok || err != nil {
		return err
	}
	return unlessMissing(c.Remove(c.recordOf(name)))
}

// Files and their state.

func isBelowIn(name string) bool { return strings.HasPrefix(name, strings.TrimSuffix(In, "/")+"/") }

// find describes a file, and reports whether it is a regular one below In.
func (c *call) find(name string) (info wake.FileInfo, ok bool, err error) {
	if !isBelowIn(name) {
		return info, false, nil
	}
	info, err = c.Lstat(name)
	if errors.Is(err, wake.ErrNotDir) {
		return info, false, nil
	}
	return info, err == nil && info.Mode().IsRegular(), unlessMissing(err)
}

// versionOf identifies a file's content. Once that has changed, the version never returns.
func versionOf(info wake.FileInfo) string {
	return fmt.Sprintf("%d.%d", info.Ino(), info.DataVersion())
}

// check returns errChanged unless a ticket's file has its version, and errOpen if removing the file
// could lose what a program is writing. The call for a ticket comes long after the file was ready.
func (c *call) check(t *ticket) error {
	info, ok, err := c.find(t.Path)
	switch {
	case err != nil:
		return err
	case !ok || versionOf(info) != t.Version:
		return errChanged
	case Mode == "move" && info.OpenForWriting():
		return errOpen
	}
	return nil
}

func (c *call) ticketOf(name string) string { return c.stateOf(name, ".tickets") }
func (c *call) recordOf(name string) string { return c.stateOf(name, ".sent") }

func (c *call) stateOf(name, kind string) string {
	sum := sha256.Sum256([]byte(name))
	file := fmt.Sprintf("%02d/%x", sum[0]%ticketFolders, sum[:16])
	return path.Join(State, c.Trigger()+kind, file)
}

// load returns the ticket in a file, or nil.
func (c *call) load(name string) (*ticket, error) {
	data, err := c.ReadFile(name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	t := new(ticket)
	if json.Unmarshal(data, t) != nil || !strings.HasSuffix(name, strings.TrimPrefix(c.ticketOf(t.Path), State)) {
		return nil, wake.Permanent(fmt.Errorf("%s is not a valid ticket; remove it", name))
	}
	return t, nil
}

func (c *call) save(t *ticket) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return c.store(c.ticketOf(t.Path), data)
}

// store writes a file of the state, which is private because tickets have the names of files.
func (c *call) store(name string, data []byte) error {
	if err := c.WriteFile(name, data); err != nil {
		return err
	}
	return c.Chmod(name, 0o600)
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Requests to the centre.

// checkKey returns an error if no request can name the key.
func checkKey(key string) error {
	refused := func(r rune) bool { return r < ' ' || r == 0x7f || r == '\\' }
	switch {
	case !utf8.ValidString(key):
		return errors.New("its path is not UTF-8")
	case strings.ContainsFunc(key, refused):
		return errors.New("its path has a control character or a backslash")
	case strings.ContainsAny(key, "\ufffe\uffff"):
		return errors.New("its path has a character that XML does not allow")
	case len(key) > maxKey:
		return fmt.Errorf("its path in the bucket has more than %d bytes", maxKey)
	}
	return nil
}

// A reply has what the function needs of any response.
type reply struct {
	XMLName       xml.Name
	Code, Message string // of an error
	UploadID      string `xml:"UploadId"`
	IsTruncated   bool
	Part          []part
	Upload        []struct {
		Key string
		ID  string `xml:"UploadId"`
	}
}

type part struct {
	PartNumber int
	ETag       string
	Size       int64
}

func (t *ticket) query() string { return "uploadId=" + url.QueryEscape(t.Upload) }

// start gives a ticket a new upload, to the present destination.
func (c *call) start(t *ticket) error {
	t.Bucket = strings.TrimSuffix(Bucket, "/")
	t.Key = keyOf(t.Path)
	r := wake.Request{Method: "POST", Header: map[string]string{smallPartsHeader: "true"}}
	res, err := c.request(r, t.Key, "uploads")
	if err != nil {
		return err
	}

	doc, err := parse(res, "InitiateMultipartUploadResult")
	t.Upload = doc.UploadID
	t.Small = res.Header[smallPartsHeader] == "true"
	t.Parts = nil
	t.Numbers = nil
	t.After = ""
	return err
}

// abortStrays aborts the earlier uploads of a key, which calls have started without committing.
// They would count against the bucket's limit for a week.
func (c *call) abortStrays(t *ticket) error {
	query := "uploads&encoding-type=url&prefix=" + url.QueryEscape(t.Key)
	doc, err := c.fetch(wake.Request{}, "", query, "ListMultipartUploadsResult")
	if err != nil {
		return err
	}
	for _, u := range doc.Upload { // by key, and then by age
		if key, _ := url.QueryUnescape(u.Key); key != t.Key || u.ID == t.Upload {
			break
		}
		if err := c.abort(&ticket{Path: t.Path, Key: t.Key, Upload: u.ID}); err != nil {
			return err
		}
	}
	return nil
}

// abort returns nil once an upload cannot reach the destination any more.
func (c *call) abort(t *ticket) error {
	if t.isMisdirected() {
		return nil // the key may no longer reach it, and it expires
	}
	res, err := c.request(wake.Request{Method: "DELETE"}, t.Key, t.query())
	if errors.Is(err, errNoUpload) {
		return nil
	}
	if err == nil && res.Status != 204 {
		return unexpected(res)
	}
	return err
}

// listParts returns the parts that the centre has, by number.
func (c *call) listParts(t *ticket) (map[int]part, error) {
	parts := map[int]part{}
	last := 0
	for {
		query := fmt.Sprintf("%s&part-number-marker=%d", t.query(), last)
		doc, err := c.fetch(wake.Request{}, t.Key, query, "ListPartsResult")
		for _, p := range doc.Part {
			parts[p.PartNumber] = p
			last = p.PartNumber
		}
		if err != nil || !doc.IsTruncated {
			return parts, err
		}
	}
}

// putPart sends a range of the file, and returns its ETag.
func (c *call) putPart(t *ticket, number int, offset, length int64) (string, error) {
	r := wake.Request{Method: "PUT", BodyFile: t.Path, BodyOffset: offset, BodyLength: length}
	res, err := c.request(r, t.Key, fmt.Sprintf("%s&partNumber=%d", t.query(), number))
	tag := res.Header["Etag"]
	if err == nil && (tag == "" || len(res.Body) > 0) {
		return "", unexpected(res)
	}
	return tag, err
}

// complete makes the file appear at the centre, unless an earlier request has.
func (c *call) complete(t *ticket) error {
	const element = "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>"
	body := []byte("<CompleteMultipartUpload>")
	for i, tag := range t.Parts {
		number := i + 1
		if i < len(t.Numbers) {
			number = t.Numbers[i]
		}
		body = fmt.Appendf(body, element, number, html.EscapeString(tag))
	}

	r := wake.Request{Method: "POST", Body: append(body, "</CompleteMultipartUpload>"...)}
	if t.Small {
		r.Header = map[string]string{"X-Amz-Mp-Object-Size": fmt.Sprint(t.Size)}
	}
	_, err := c.fetch(r, t.Key, t.query(), "CompleteMultipartUploadResult")
	return err
}

// fetch sends a request whose response is a document with the given root.
func (c *call) fetch(r wake.Request, key, query, root string) (reply, error) {
	res, err := c.request(r, key, query)
	if err != nil {
		return reply{}, err
	}
	return parse(res, root)
}

// parse returns the document of a response. The status alone proves nothing: a proxy's login page
// has 200 too.
func parse(res wake.Response, root string) (reply, error) {
	var doc reply
	if xml.Unmarshal(res.Body, &doc) != nil || doc.XMLName.Local != root {
		return doc, unexpected(res)
	}
	return doc, nil
}

// request signs and sends a request. Any status but 2xx is an error.
func (c *call) request(r wake.Request, key, query string) (res wake.Response, err error) {
	id, err := c.Secret(KeyID)
	if err != nil {
		return res, err
	}
	secret, err := c.Secret(Key)
	if err != nil {
		return res, err
	}
	u, err := url.Parse(Bucket)
	if err != nil {
		return res, err
	}
	if strings.Contains(strings.Trim(u.Path, "/"), "/") {
		return res, fmt.Errorf("%s is a folder in a bucket; put the folder into Prefix", Bucket)
	}
	u.Path = strings.TrimSuffix(u.Path, "/") + "/" + key
	u.RawQuery = query
	r.URL = u.String()
	r, err = c.SignS3(r, wake.S3Key{ID: id, Secret: secret, Region: Region})
	if err != nil {
		return res, err
	}
	res, err = c.HTTP(r)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return res, err
	case err != nil:
		return res, fmt.Errorf("%w: %v", errUnavailable, err)
	case res.Status/100 != 2:
		return res, refusal(res)
	}
	return res, nil
}

// transient has the codes of the refusals below status 500 that are worth waiting out.
var transient = []string{
	"IncompleteBody", "RequestTimeout", "RequestTimeTooSkewed", "TooManyUploads",
}

// refusal returns the error of a response without a 2xx status.
func refusal(res wake.Response) error {
	var doc reply
	switch {
	case xml.Unmarshal(res.Body, &doc) != nil || doc.Code == "":
		return unexpected(res)
	case doc.Code == "NoSuchUpload":
		return errNoUpload
	case strings.HasSuffix(doc.Code, "QuotaExceeded") || res.Status == 507:
		return fmt.Errorf("%w: %s", errFull, doc.Message)
	case res.Status >= 500 || res.Status == 429 || slices.Contains(transient, doc.Code):
		return fmt.Errorf("%w: %s: %s", errUnavailable, doc.Code, doc.Message)
	}
	return fmt.Errorf("%s refuses the file: %s: %s; correct that, and retry any dead letters",
		Bucket, doc.Code, doc.Message)
}

func unexpected(res wake.Response) error {
	return fmt.Errorf("%w: %s does not respond as a bucket does: status %d, %.200q",
		errUnavailable, Bucket, res.Status, res.Body)
}
