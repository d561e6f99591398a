package send

import (
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/wake"
)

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
