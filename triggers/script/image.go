package script

import (
	"fmt"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/wakefs/wakefs/triggers/wake"
)

// An Image is the container image in which a function's command runs.
type Image struct {
	Path   string `json:"path"`           // of its archive in wakefs
	Digest string `json:"sha256"`         // of that file
	User   string `json:"user,omitempty"` // replaces the image's USER
}

// String returns the path, and enough of the digest for a person.
func (i Image) String() string { return fmt.Sprintf("%s (sha256 %.12s)", i.Path, i.Digest) }

// RunsPrograms reports whether the function may start a program, of the node or of its image.
func (s *Spec) RunsPrograms() bool { return len(s.Run) > 0 || s.Image != nil }

var sha256Text = regexp.MustCompile(`^[0-9a-f]{64}$`)

var imageUser = regexp.MustCompile(`^[\w.@-]{1,64}(:[\w.@-]{0,64})?$`)

// CheckImageUser returns an error unless a text has the form of Image.User.
func CheckImageUser(text string) error {
	if !imageUser.MatchString(text) {
		return fmt.Errorf("%q is not a user of an image; write a name or a number, and optionally a colon and a group", text)
	}
	return nil
}

// image parses //wake:image PATH SHA256 [USER].
func (d *directives) image(pos token.Pos, args []word) {
	if len(args) < 2 || len(args) > 3 || !sha256Text.MatchString(args[1].text) {
		d.errorf(pos, "usage: //wake:image PATH SHA256 [USER], with what sha256sum prints for that archive")
		return
	}

	var user string
	if len(args) == 3 {
		user = args[2].text
		if err := CheckImageUser(user); err != nil {
			d.errorf(args[2].pos, "%v", err)
		}
	}

	at := args[0].text
	isPrintable := !strings.ContainsFunc(at, func(r rune) bool { return !unicode.IsPrint(r) })
	if !path.IsAbs(at) || path.Clean(at) != at || !isPrintable {
		d.errorf(args[0].pos, "%q is not the clean path of a file in wakefs, such as /images/tools.tar", at)
	} else if d.once(pos, "image") {
		d.spec.Image = &Image{Path: at, Digest: args[1].text, User: user}
	}
}

// checkImage completes the Spec of a function with an image.
func (d *directives) checkImage() {
	if d.spec.Image == nil {
		return
	}

	d.spec.Loopback = true // a container without a network has that too
	if len(d.spec.Run)+len(d.spec.NodePaths) > 0 {
		d.errorf(d.seen["image"], "a function with an image has no programs or paths of the node; remove //wake:allow run and path")
	}
}

// A Container describes one call of a command in an image.
type Container struct {
	Folders   []string      // the function's own
	Volumes   []wake.Volume // without placeholders
	Line      []string      // the command and its variables, with placeholders
	File, Out string        // what {file} and {out} stand for
}

// Mounts returns the volumes, and at its own path each of the folders that no volume overlaps. None
// of them lies in another.
func (c *Container) Mounts() ([]wake.Volume, error) {
	var mounts []wake.Volume
	overlapping := func(p string) int {
		return slices.IndexFunc(mounts, func(v wake.Volume) bool { return Within(p, v.Path) || Within(v.Path, p) })
	}

	for _, v := range c.Volumes {
		v.Path, v.Folder = path.Clean(v.Path), path.Clean(v.Folder)
		if !path.IsAbs(v.Path) || !path.IsAbs(v.Folder) || isContainersOwn(v.Path) {
			return nil, fmt.Errorf("a volume cannot be at %q; choose an absolute path outside /proc, /sys and /dev, such as /data", v.Path)
		}
		if i := overlapping(v.Path); i >= 0 {
			return nil, fmt.Errorf("the volumes at %q and %q overlap; give each a path of its own", mounts[i].Path, v.Path)
		}
		mounts = append(mounts, v)
	}
	for _, folder := range slices.Sorted(slices.Values(c.Folders)) { // a folder before those in it
		folder = path.Clean(folder)
		if !isContainersOwn(folder) && overlapping(folder) < 0 {
			mounts = append(mounts, wake.Volume{Path: folder, Folder: folder})
		}
	}
	return mounts, c.checkPlaceholders(mounts)
}

func isContainersOwn(p string) bool {
	return p == "/" || Within(p, "/proc") || Within(p, "/sys") || Within(p, "/dev")
}

// checkPlaceholders returns an error if one in the line would name another file than in wakefs.
func (c *Container) checkPlaceholders(mounts []wake.Volume) error {
	line := strings.Join(c.Line, " ")
	for _, x := range [][2]string{{"{file}", c.File}, {"{dir}", c.File}, {"{out}", c.Out}} {
		placeholder, p := x[0], x[1]
		isKept := slices.ContainsFunc(mounts, func(v wake.Volume) bool { return v.Path == v.Folder && Within(p, v.Path) })
		if strings.Contains(line, placeholder) && !isKept {
			return fmt.Errorf("the container does not have %s at its own path, since a volume or a folder of the system is in the way; "+
				"write a path in a volume in its place, such as /data/{name} with --volume {dir}:/data", placeholder)
		}
	}
	return nil
}
