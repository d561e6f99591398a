package worker

import (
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

// ImageGrant returns the grant for the image of a function that has one. A node gives it to one
// user once it has unpacked the image for that user.
func ImageGrant(spec *script.Spec) Grant {
	return Grant{Kind: GrantImage, Name: spec.Image.Digest, File: spec.Image.Path, Scratch: spec.Scratch > 0}
}

// An ImageState says how far a node has come with an image.
type ImageState struct {
	IsReady bool
	Failure string // why it cannot use the image, and what to do
	Percent int    // of the archive that it has read, while there is neither
}

// Granted returns what a node lists among its grants for the image of a user's function.
func (s ImageState) Granted(grant Grant, user uint32) Granted {
	g := Granted{Grant: grant, Restricted: true, Users: []uint32{user}}
	switch {
	case s.IsReady:
	case s.Failure != "":
		g.Failure = s.Failure
	default:
		g.Unpacking = true
		g.Percent = s.Percent
	}
	return g
}

// StateOfImage is the inverse of ImageState.Granted. It is zero if the node has not begun.
func (gs Grants) StateOfImage(grant Grant, user uint32) ImageState {
	g := gs.Find(grant, user)
	return ImageState{IsReady: gs.Gives(grant, user), Failure: g.Failure, Percent: g.Percent}
}
