package deliver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A batch is full at either size.
const (
	batchFiles = 500
	batchBytes = 256 << 20
)

// The versions that wait behind one of the same name are full at either size.
const (
	laterFiles = 1000
	laterBytes = 16 << 30
)

// A place is a folder of State. It has the copies of files, under the hashes of their names.
type place string

// The oldest version of a name is in one of the first three places.
const (
	queued  place = "queued"
	sending place = "sending"
	held    place = "held"
	later   place = "later" // has a folder for each name, with the other versions by number
)

// The extended attributes of a copy.
const (
	nameAttr   = "user.name"   // its path below In
	reasonAttr = "user.reason" // why it is held
	partAttr   = "user.part"   // the Version of what a failed plain upload has left on the server
)

func copyOf(name string, at place) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s/%s/%x", State, string(at), sum[:16])
}

func laterCopy(name string, number int) string {
	return fmt.Sprintf("%s/%012d", copyOf(name, later), number)
}

// enqueue copies a file into the queue, behind the versions that still wait.
func (c *call) enqueue(e wake.Event) error {
	name := strings.TrimPrefix(e.Path, strings.TrimSuffix(In, "/")+"/")
	if err := c.server.CheckName(name); err != nil {
		return c.Reject(e, "it is not delivered: "+err.Error())
	}

	to, err := c.endOfLine(name)
	if err == errFull {
		return c.Reject(e, err.Error())
	}
	if err != nil {
		return err
	}
	_, err = c.Copy(e.Path, to)
	if errors.Is(err, fs.ErrPermission) {
		return wake.Permanent(err)
	}
	if err != nil {
		return err
	}

	return errors.Join(
		c.Chmod(to, 0o600),
		c.SetXattr(to, nameAttr, []byte(name)),
		c.WriteFile(State+"/bell", []byte(c.Key())),
	)
}

var errFull = errors.New("it is skipped, since too many versions of it wait for the server; " +
	"write it again when they have been delivered")

// endOfLine returns the path for a new version.
func (c *call) endOfLine(name string) (string, error) {
	versions, err := c.entriesOf(copyOf(name, later))
	if err != nil {
		return "", err
	}
	if len(versions) == 0 {
		if c.isUnderWay(name) {
			return laterCopy(name, 1), nil
		}
		return copyOf(name, queued), nil
	}

	last, err := strconv.Atoi(versions[len(versions)-1].Name())
	if err != nil {
		return "", err
	}
	var size int64
	for _, info := range versions {
		size += info.Size()
	}

	switch {
	case len(versions) < laterFiles && size < laterBytes:
		return laterCopy(name, last+1), nil
	case Taken == "replace":
		c.Logf("skipped the previous version of %q, since too many wait for the server", name)
		return laterCopy(name, last), nil
	}
	return "", errFull
}

func (c *call) isUnderWay(name string) bool {
	return c.Exists(copyOf(name, queued)) || c.Exists(copyOf(name, sending)) || c.Exists(copyOf(name, held))
}

// delivered removes the copy of a file that has arrived.
func (c *call) delivered(name string) error {
	c.Logf("delivered %q", name)
	return c.Remove(copyOf(name, sending))
}

// queueLater queues the next version of each name that has none under way.
func (c *call) queueLater() error {
	lines, err := c.entriesOf(path.Join(State, string(later)))
	if err != nil {
		return err
	}

	for _, line := range lines {
		if err := c.queueFirstOf(path.Join(State, string(later), line.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) queueFirstOf(folder string) error {
	versions, err := c.ReadDir(folder)
	if err != nil {
		return err
	}
	if len(versions) == 0 {
		return c.Remove(folder)
	}

	first := path.Join(folder, versions[0].Name())
	name, err := c.GetXattr(first, nameAttr)
	if err != nil || c.isUnderWay(string(name)) {
		return err
	}
	return c.Rename(first, copyOf(string(name), queued))
}

// move moves a copy to another place. Release 0.8.0 may have queued a newer version meanwhile,
// which then waits behind it.
func (c *call) move(name string, from, to place) error {
	if from != queued && c.Exists(copyOf(name, queued)) {
		if err := c.Rename(copyOf(name, queued), laterCopy(name, 0)); err != nil {
			return err
		}
	}
	return c.Rename(copyOf(name, from), copyOf(name, to))
}

// nextBatch returns queued names in which a server can take no two files or folders for the same.
func (c *call) nextBatch() ([]string, error) {
	names, err := c.namesIn(queued, batchFiles, batchBytes)
	spellings := map[string]string{}
	return slices.DeleteFunc(names, func(name string) bool {
		for p := name; p != "."; p = path.Dir(p) {
			folded := ignoredEnding.ReplaceAllString(strings.ToUpper(norm.NFC.String(p)), "$1")
			if other, ok := spellings[folded]; ok && other != p {
				return true
			}
			spellings[folded] = p
		}
		return false
	}), err
}

// ignoredEnding matches what Windows drops from a name.
var ignoredEnding = regexp.MustCompile(`[. ]+(/|$)`)

// namesIn returns the names of the copies in a place, up to the limits that are not 0.
func (c *call) namesIn(at place, maxFiles int, maxBytes int64) (names []string, err error) {
	folder := path.Join(State, string(at))
	copies, err := c.entriesOf(folder)

	var size int64
	for _, info := range copies {
		if (maxFiles > 0 && len(names) >= maxFiles) || (maxBytes > 0 && size >= maxBytes) {
			break
		}
		name, err := c.GetXattr(path.Join(folder, info.Name()), nameAttr)
		if err != nil {
			return nil, err
		}
		names = append(names, string(name))
		size += info.Size()
	}
	return names, err
}

// entriesOf lists a folder that need not exist.
func (c *call) entriesOf(folder string) ([]wake.FileInfo, error) {
	entries, err := c.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}
