package worker

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/script"
)

// An ImageCache is a directory with unpacked container images.
type ImageCache = image.Cache

// NewImageCache returns the cache in a directory, which no other process may use.
func NewImageCache(dir string) *ImageCache { return image.NewCache(dir, command.ImageOwner()) }

// ProbeImages returns why the Pool cannot run a command in an image, with or without scratch space.
func (p *Pool) ProbeImages(withScratch bool) error { return p.launcher.Load().ProbeImages(withScratch) }

// An image counts as a grant, which a node has for one user once it has unpacked that.
const (
	// GrantImage begins such a grant.
	GrantImage = "--image "
	// UnpacksImages is among the grants of a node that unpacks the images of all functions.
	UnpacksImages = "--images"

	unpacking = "--unpacking " // the entry of an image, a line break and a percentage
)

// ImageGrant returns the grant for the image of a function that has one. Not every kernel runs a
// container without scratch space.
func ImageGrant(spec *script.Spec) string {
	return fmt.Sprintf("%s%s %t %s", GrantImage, spec.Image.Digest, spec.Scratch > 0, spec.Image.Path)
}

// An ImageState says how far a node has come with an image.
type ImageState struct {
	IsReady bool
	Failure string // why it cannot use the image, and what to do
	Percent int    // of the archive that it has read, while there is neither
}

// Entry returns what a node lists among its grants for the image of a user's function.
func (s ImageState) Entry(grant string, user uint32) string {
	switch entry := userEntry(grant, user); {
	case s.IsReady:
		return entry
	case s.Failure != "":
		return unusable + entry + "\n" + s.Failure
	default:
		return fmt.Sprint(unpacking, entry, "\n", s.Percent)
	}
}

// StateOfImage is the inverse of Entry. ok is false for a node that does not unpack images.
func StateOfImage(runnable []string, grant string, user uint32) (s ImageState, ok bool) {
	s.IsReady, s.Failure = Grants(runnable, grant, user), GrantFailure(runnable, grant, user)
	// A node that has not begun has no entry.
	s.Percent, _ = strconv.Atoi(reasonAfter(runnable, unpacking+userEntry(grant, user)+"\n"))
	return s, slices.Contains(runnable, UnpacksImages)
}
