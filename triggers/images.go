package triggers

import (
	"context"
	"io"

	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run/imagekeeper"
)

// The types by which a node keeps the container images of the functions.
type (
	ImageKeeper  = imagekeeper.Keeper
	ImageOptions = imagekeeper.Options
	ImageFiles   = imagekeeper.Files
	ImageKey     = image.Key
)

// NewImageKeeper returns an ImageKeeper; call Run to start it.
func NewImageKeeper(o ImageOptions) *ImageKeeper { return imagekeeper.New(o) }

// An ImageOnNode says how far one node has come with the image of a function.
type ImageOnNode = dispatch.ImageOnNode

// ImageInfo describes the archive of an image.
type ImageInfo = image.Info

// InspectImage reads an archive to its end. It refuses one that a node could not unpack.
func InspectImage(ctx context.Context, archive io.Reader) (ImageInfo, error) {
	return image.Inspect(ctx, archive)
}

// ErrOtherImage is the error for an archive that is not the one which a function has pinned.
var ErrOtherImage = image.ErrOtherDigest
