// Makes a thumbnail of each photo below In, in a thumbs folder next to the photo. If that is not
// possible, as for HEIC and raw files, the photo is rejected, and thumbs/NAME.txt explains why.
// Files that are no photos are rejected too. Removing a photo removes its thumbnail, and making it
// private does the same to its thumbnail.
//
//wake:on ready,remove,rename,attrib ${In}/** !${In}/**/thumbs/*
//wake:on rename,folder ${In}/**/thumbs/*
//wake:allow write ${In}
//wake:budget cpu=20s wall=60s memory=1GiB read=1GiB write=16MiB ops=10000
package thumbnail

import (
	"errors"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// Where the photos arrive.
	//
	//wake:param folder
	In = "/photos"
	// The longer side of a thumbnail, in pixels.
	//
	//wake:param
	Size = 256
)

// photoAttr has the name of a result's photo. It tells results from other files in a thumbs folder.
const photoAttr = "user.thumbnail.photo"

// Handle updates a photo's thumbnail to match the photo's current state.
func Handle(c *wake.Context, e wake.Event) error {
	if e.Type != wake.Arrive {
		return c.Follow(e, wake.Results{In: In, Out: In, Of: resultsOf, Mark: photoAttr})
	}

	if !strings.HasPrefix(e.Path, strings.TrimSuffix(In, "/")+"/") {
		return nil
	}
	results, _ := resultsOf(e.Path)
	if results == nil {
		return c.Reject(e, "it gets no thumbnail, because its name does not end like a photo's, as in .jpg or .png")
	}
	thumb, reason := results[0], results[1]

	err := c.Thumbnail(e.Path, thumb, Size)
	switch {
	case err == nil:
		return errors.Join(c.RemoveAll(reason), c.SetXattr(thumb, photoAttr, []byte(e.Name)))
	case errors.Is(err, wake.ErrFormat), errors.Is(err, wake.ErrImageTooLarge):
		// A retry would not help. Leave the reason in place of the thumbnail.
		return errors.Join(c.RemoveAll(thumb), c.WriteFileFrom(reason, []byte(err.Error()+"\n"), e.Path),
			c.SetXattr(reason, photoAttr, []byte(e.Name)), c.Reject(e, wake.ReasonOf(err)))
	}
	return err
}

// resultsOf returns the path of a photo's thumbnail, and that of the reason why there is none.
func resultsOf(photo string) ([]string, error) {
	thumb := path.Join(path.Dir(photo), "thumbs", path.Base(photo))
	reason := thumb + ".txt"
	switch strings.ToLower(path.Ext(photo)) {
	case ".jpg", ".jpeg", ".png":
	case ".gif", ".webp", ".tif", ".tiff", ".bmp", ".heic", ".heif", ".avif", ".dng", ".cr2", ".cr3", ".nef", ".arw",
		".orf", ".raf", ".rw2":
		thumb += ".png" // thumbnails of these formats are PNGs
	default:
		return nil, nil
	}
	return []string{thumb, reason}, nil
}
