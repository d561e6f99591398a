package admin

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs/bytesize"
)

// The terms of an upload link, unless its maker chooses others; see LinkRequest.ParseTerms.
const (
	DefaultLinkLife  = "7d"
	DefaultLinkSize  = "10GiB"
	DefaultLinkFiles = "10000"
)

// LinkRequest is the request of "link.add", and with only an ID of "link.remove".
type LinkRequest struct {
	ID       string        `json:"id,omitempty"`
	Folder   []byte        `json:"folder,omitempty"`
	Create   bool          `json:"create,omitempty"` // a missing folder is made, and given to the user
	User     string        `json:"user,omitempty"`   // empty for the folder's owner
	Life     time.Duration `json:"life,omitempty"`
	MaxBytes int64         `json:"max_bytes,omitempty"`
	MaxFiles int64         `json:"max_files,omitempty"`
}

// ParseTerms sets Life, MaxBytes and MaxFiles.
func (q *LinkRequest) ParseTerms(life, size, files string) error {
	age, ok := ParseAge(life)
	if !ok || age < time.Second {
		return fmt.Errorf("%.40q is not a time for which the link works; give one such as 12h or 30d", life)
	}
	bytes, err := bytesize.Parse(size)
	if err != nil {
		return err
	}
	if bytes == 0 {
		return fmt.Errorf("%.40q is not a limit on the size; give one such as 10GiB", size)
	}
	count, err := strconv.ParseInt(files, 10, 64)
	if err != nil || count <= 0 {
		return fmt.Errorf("%.40q is not a limit on the number of files; give one such as 1000", files)
	}

	q.Life = age
	q.MaxBytes = bytes
	q.MaxFiles = count
	return nil
}

// LinkRoute is the path in the console that an upload link's ID, a hyphen and its secret follow.
const LinkRoute = "/drop/"

// LinkIDIn returns the ID in an upload link's URL, in the last name of that, or in the ID itself.
// The result never has the secret.
func LinkIDIn(text string) string {
	const maxID = 12
	if i := strings.LastIndex(text, LinkRoute); i >= 0 {
		text = text[i+len(LinkRoute):]
	}
	id, _, _ := strings.Cut(text, "-")
	return id[:min(len(id), maxID)]
}

// The states of an UploadLink.
const (
	LinkOpen    = "open"
	LinkFull    = "full"
	LinkExpired = "expired"
	LinkPaused  = "paused" // its user is suspended, has become a viewer, or cannot reach its folder
	LinkHeld    = "held"   // since a restore, until an administrator resumes it
	LinkEnded   = "ended"  // its folder has been deleted
)

// UploadLink is the response to a LinkRequest, or an element of that to "link.list".
type UploadLink struct {
	ID       string    `json:"id"`
	Folder   string    `json:"folder"`
	User     string    `json:"user,omitempty"` // empty if UID has no account
	UID      uint32    `json:"uid"`
	State    string    `json:"state"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires"`
	Bytes    int64     `json:"used_bytes"`
	MaxBytes int64     `json:"max_bytes"`
	Files    int64     `json:"files"`
	MaxFiles int64     `json:"max_files"`

	// URL is set only by "link.add". It is only a path if the node serves no console.
	URL string `json:"url,omitempty"`
}

// Who returns the name of the link's user.
func (l UploadLink) Who() string {
	if l.User == "" {
		return fmt.Sprint("uid ", l.UID)
	}
	return l.User
}
